/** Lets the command line share name lookups in every program that it starts, without loading a server. */
export { shareLookups } from '../../platform/name-lookups.ts';
