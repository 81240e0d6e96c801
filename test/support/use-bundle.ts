/** Setup file: the test's child processes load the bundle that `bundle.ts` has built. */
import { inject } from 'vitest';

Object.assign(process.env, inject('bundleEnvironment'));
