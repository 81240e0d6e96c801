/** Setup file: the tests of a process reuse each other's worker threads. */
import { keepSparePools } from './spare-pools.ts';

keepSparePools();
