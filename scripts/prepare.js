/**
 * npm's `prepare` step: builds `dist` whenever npm turns this directory into a package (`npm pack`, `npm
 * publish`, an install from a git URL).
 */
import { execSync } from 'node:child_process';
import {
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';

const {
  npm_command: command,
  npm_config_local_prefix: project,
  npm_config_global_prefix: prefix = '',
} = process.env;

const dashboardPackages = ['node_modules/preact', 'node_modules/uplot'];

// Installing this directory's own dependencies needs no build: a checkout runs its sources. For a git URL npm
// does that in a temporary clone, then runs this script again to pack the clone.
if ((command === 'ci' || command === 'install') && project === process.cwd()) undoGlobalLink();
else await build();

async function build() {
  // Missing after a global install in the clone (see below). Standard output is kept free for `npm pack
  // --json`.
  if (!existsSync('node_modules/typescript'))
    run(
      'npm ci --global=false --location=project --prefix=. --include=dev --ignore-scripts --no-audit --no-fund',
    );
  rmSync('dist', { recursive: true, force: true });
  // The client library stays in modules, with its types: `pack-client.js` and users' bundlers pick from them.
  run('tsc -p tsconfig.build.json --noCheck');
  const { writeBundle } = await import('./bundle.js');
  const bundled = await writeBundle(resolve('dist'), { sourcemap: true });
  const { bundlePage } = await import(pathToFileURL('dist/ops/dashboard/bundle.js').href);
  mkdirSync('dist/dashboard');
  for (const [name, bytes] of await bundlePage()) writeFileSync(join('dist/dashboard', name), bytes);
  const notices = [...bundled, ...dashboardPackages].map(licenceOf);
  writeFileSync('dist/THIRD-PARTY-LICENSES.txt', [...new Set(notices)].sort().join('\n\n'));
}

/**
 * A package's name and its licence files. Without such a file, its manifest says what applies.
 * @param {string} directory
 */
function licenceOf(directory) {
  const read = (/** @type {string} */ file) => readFileSync(join(directory, file), 'utf8');
  const { name, version, license, author } = JSON.parse(read('package.json'));
  const texts = readdirSync(directory)
    .filter(file => /^(licen[cs]e|copying|notice)/i.test(file))
    .map(read);
  if (texts.length === 0) texts.push(`By ${author?.name ?? author}. The package has no licence file.\n`);
  return [`===== ${name} ${version} (${license}) =====`, ...texts].join('\n\n');
}

/**
 * With `npm install -g GIT_URL`, the install in the clone inherits `-g`. Instead of installing dependencies,
 * it replaces the destination with a link to the clone, which npm then deletes. This puts the empty
 * destination back.
 *
 * It is safe only while npm is unpacking nothing else there. That is why package.json has
 * `bundleDependencies`: npm unpacks a package with a bundle before any of its dependencies.
 */
function undoGlobalLink() {
  const isTemporaryClone = process.env['_PACOTE_NO_PREPARE_'] !== undefined;
  const destination = join(prefix, 'lib/node_modules/obstandby');
  if (!isTemporaryClone || !existsSync(destination) || !lstatSync(destination).isSymbolicLink()) return;
  if (realpathSync(destination) !== process.cwd()) return;
  unlinkSync(destination);
  mkdirSync(destination);
}

/** @param {string} line */
function run(line) {
  execSync(line, { stdio: ['ignore', process.stderr, process.stderr] });
}
