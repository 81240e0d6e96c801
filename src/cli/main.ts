/** The CLI entry point. Scripts and installers ask for the version, which needs none of the program. */
import { ownVersion } from '../server/process/package-version.ts';

if (process.argv[2] === '--version') console.log(ownVersion);
else await import('./program.ts');
