#!/usr/bin/env node
/**
 * The `obstandby` command; `bin/obstandby` is a symbolic link to this file. Under Node 24.5 or newer it runs
 * the command line in this process. Under an older Node it starts the bundled one, so this file and its
 * static imports must run on Node 20.
 */
import { isSupported, relaunch } from './launcher.js';

if (isSupported(process.versions.node)) await import('./run.js');
else relaunch(process.argv.slice(2));
