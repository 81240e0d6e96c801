/** Setup file: the tests of a file reuse each other's worker threads. */
import { beforeAll } from 'vitest';
import { keepSparePools } from './spare-pools.ts';

beforeAll(keepSparePools);
