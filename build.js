// Builds `dist`, the contents of the package `halley-dht` besides `package.json` and `README.md`:
//
//   halley.js                 the command
//   index.js, object.js,      what programs import: `halley-dht`, `halley-dht/object` …
//   sandbox.js, testing.js,
//   react.js, vite.js,
//   steps.js, steps-server.js,
//   yjs.js, yjs-object.js,
//   bittorrent.js
//   lab.js                    the same, but a part of `program`, whose threads and processes it
//                             starts
//   client.js                 the same, and all in one file, so that a web page can load it
//   packages, sandbox         their modules and types, in the folders of their sources
//   chunks                    the code of a node, with the libraries that it uses except libp2p
//   program                   all that the command runs, its dependencies included, in few files
//
// In a checkout all these entries re-export the sources, so that importing `halley-dht` there runs
// the current code. npm calls this script (`prepare`) after installing a checkout, and when it
// builds a package, by `npm pack` or from a git URL. `npm test` calls it too, because the checkout
// may have been installed with `--ignore-scripts`.
//
// It is JavaScript, because npm also calls it below node_modules, where Node strips no types.
import { spawnSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync
} from 'node:fs'
import { dirname, join, posix, relative, sep } from 'node:path'
import process from 'node:process'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('.', import.meta.url))
const DIST = join(ROOT, 'dist')

const COMMAND = 'packages/tools/cli/bin/halley.js'
const ENTRIES = {
  bittorrent: 'packages/dht/mainline/src/bittorrent',
  client: 'packages/interfaces/client/src/index',
  index: 'packages/interfaces/library/src/index',
  lab: 'packages/measuring/lab/src/library',
  object: 'packages/ordered/aso/src/index',
  react: 'packages/interfaces/client/src/react/index',
  sandbox: 'sandbox/src/index',
  steps: 'packages/interfaces/client/src/steps/caller',
  'steps-server': 'packages/interfaces/client/src/steps/server',
  testing: 'packages/measuring/testing/src/index',
  vite: 'packages/tools/project/src/vite/plugin',
  yjs: 'packages/interfaces/client/src/yjs/provider',
  'yjs-object': 'packages/interfaces/client/src/yjs/document'
}

/**
 * The sources of the library and of all below it. packages/tools/cli/bin/library.ts bundles them.
 */
const BUNDLED = /^(?:packages\/(?:dht|ordered|node|interfaces\/library)|sandbox)\//

/** What the program reads or starts besides its modules. */
const FILES = [
  COMMAND,
  'packages/tools/cli/bin/check-node.js',
  'packages/tools/cli/bin/hang-up.js',
  'packages/tools/cli/template',
  'sandbox/src/guest',
  'packages/ordered/aso/src/guest',
  'packages/node/topics/src/bucket.aso.js',
  'packages/measuring/lab/experiments',
  'packages/applications/bittorrent/src/feed/feed.aso.js',
  'packages/applications/bittorrent/src/items/item.aso.js',
  'packages/applications/bittorrent/src/swarm/swarm.aso.js',
  'examples/greeting/greeting.aso.js',
  'examples/lifetimes/lifetimes.aso.js',
  'examples/self-destruct/self-destruct.aso.js',
  'examples/tracker/tracker.aso.js',
  // The objects and pages of `halley serve`.
  'packages/applications/servers/src'
]

// npm also calls this script in an installed package, when that is linked to or packed again. Its
// `dist` could not be rebuilt there. Only a checkout has this file.
if (!existsSync(join(ROOT, 'tsconfig.build.json'))) process.exit()

await import('./packages/tools/cli/bin/check-node.js')

// npm passes `--global` on to its installation in the clone. The clone then lacks its dependencies,
// and a link to it takes the package's place.
if (process.env.npm_config_global === 'true' && process.env._PACOTE_NO_PREPARE_ !== undefined) {
  console.error(
    'npm cannot install Halley globally from a git URL. Run "npm pack URL", and then "npm install --global" with the file that it makes.'
  )
  process.exit(1)
}

rmSync(DIST, { recursive: true, force: true })
mkdirSync(DIST)
if (isPacked()) {
  run('node_modules/typescript/bin/tsc', '-p', 'tsconfig.build.json')
  const imported = Object.values(ENTRIES).map((source) => `${source}.ts`)
  for (const name of readdirSync(DIST, { recursive: true, encoding: 'utf8' })) {
    const file = name.split(sep).join('/')
    const hasOnlyTypes = BUNDLED.test(file) || file.startsWith('packages/measuring/lab/')
    if (file.endsWith('.d.ts')) importByPath(file)
    else if (file.endsWith('.js') && hasOnlyTypes) rmSync(join(DIST, file))
    else if (file.endsWith('.js')) imported.push(...importByPath(file))
  }
  run('packages/tools/cli/bin/bundle.ts', join(DIST, 'program'), DIST)
  const { bundleLibrary } = await import('./packages/tools/cli/bin/library.ts')
  const entries = [...new Set(imported)].filter((source) => BUNDLED.test(source))
  await bundleLibrary(entries, DIST, readFileSync(join(DIST, 'program/interpreter.wasm')))
  for (const file of FILES)
    cpSync(join(ROOT, file), join(DIST, file), { recursive: true, filter: isShipped })
  writeEntries('.', 'js')
  writeFileSync(join(DIST, 'lab.js'), "export * from './program/lab.mjs'\n")
  cpSync(join(DIST, 'program/client.js'), join(DIST, 'client.js'))
} else {
  writeEntries('..', 'ts')
}

/** @param {string} path */
function isShipped(path) {
  return !(path.includes(join('src', 'guest'), ROOT.length) && path.endsWith('.ts'))
}

/**
 * npm names the folder that it makes a package of. Other package managers install nothing but
 * packages.
 */
function isPacked() {
  const { npm_config_user_agent: manager = 'npm/', npm_package_resolved: folder = '' } = process.env
  if (process.argv[2] === '--sources') return false
  return (
    !manager.startsWith('npm/') ||
    (existsSync(folder) && realpathSync(folder) === realpathSync(ROOT))
  )
}

/** @param {string} program @param {string[]} words */
function run(program, ...words) {
  const { status } = spawnSync(process.execPath, [join(ROOT, program), ...words], {
    cwd: ROOT,
    stdio: 'inherit'
  })
  if (status !== 0) process.exit(1)
}

/** @param {string} folder from `dist` @param {string} ending of its modules */
function writeEntries(folder, ending) {
  const command = `#!/usr/bin/env node\nimport '${folder}/${COMMAND}'\n`
  writeFileSync(join(DIST, 'halley.js'), command, { mode: 0o755 })
  for (const [name, source] of Object.entries(ENTRIES))
    for (const kind of ['js', 'd.ts']) {
      const exported = name === 'vite' ? '{ default, type HalleyOptions }' : '*'
      const names = kind === 'js' ? exported.replace(', type HalleyOptions', '') : exported
      writeFileSync(
        join(DIST, `${name}.${kind}`),
        `export ${names} from '${folder}/${source}.${ending}'\n`
      )
    }
}

/**
 * Nobody can install the packages of this repository, so their names become paths. Returns the
 * sources that the file imports from them.
 * @param {string} file below `dist`
 */
function importByPath(file) {
  /** @type {string[]} */
  const sources = []
  const text = readFileSync(join(DIST, file), 'utf8')
  const paths = text
    .replace(
      /(?<=\b(?:from |import |import\()['"])(?:@halley\/)?([\w-]+)(?:\/([\w-]+))?(?=['"])/g,
      (name, folder, part) => {
        if (!name.startsWith('@') && folder !== 'halley') return name
        // A class's bundle gets its own version of this module, which the bundler knows by name.
        if (name === '@halley/aso' && /\/(?:yjs|steps)\//.test(file)) return 'halley-dht/object'
        const linked = join(
          ROOT,
          'node_modules',
          folder === 'halley' ? folder : `@halley/${folder}`
        )
        const home = relative(realpathSync(ROOT), realpathSync(linked)).split(sep).join('/')
        const { exports } = JSON.parse(readFileSync(join(ROOT, home, 'package.json'), 'utf8'))
        const source = posix.join(home, exports[part === undefined ? '.' : `./${part}`] ?? exports)
        sources.push(source)
        if (file.endsWith('.js') && !existsSync(join(DIST, source.replace(/\.ts$/, '.d.ts'))))
          throw new Error(
            `${file} imports ${name}, which is not compiled: add it to the paths of tsconfig.build.json`
          )
        return posix
          .relative(dirname(file), source.replace(/\.ts$/, '.js'))
          .replace(/^(?!\.)/, './')
      }
    )
    // TypeScript does this in modules, not in declarations.
    .replace(/(?<=\b(?:from |import\()['"]\.[^'"\n]*)\.ts(?=['"])/g, '.js')
  if (paths !== text) writeFileSync(join(DIST, file), paths)
  return sources
}
