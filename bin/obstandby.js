#!/usr/bin/env node
/**
 * The `obstandby` command; `bin/obstandby` is a symbolic link to this file. It checks the version of Node
 * before it loads anything that an older one would fail over with a message of its own.
 */
import { refuse } from './refuse.js';

const nodeMajorMin = 26;

if (Number.parseInt(process.versions.node, 10) >= nodeMajorMin) await import('./run.js');
else
  refuse(
    `obstandby needs Node ${nodeMajorMin} or newer; this is ${process.versions.node}.`,
    'Install such a Node, and put it first in PATH.',
  );
