#!/usr/bin/env node
/**
 * The `obstandby` command; `bin/obstandby` is a symbolic link to this file. It checks the version of Node
 * first, because an older one would reject the other modules with an obscure error.
 */
import { refuse } from './refuse.js';

const nodeMajorMin = 26;

if (Number.parseInt(process.versions.node, 10) >= nodeMajorMin) await import('./run.js');
else
  refuse(
    `obstandby needs Node ${nodeMajorMin} or newer; this is ${process.versions.node}.`,
    'Install such a Node, and put it first in PATH.',
  );
