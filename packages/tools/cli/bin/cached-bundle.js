// Keeps a bundle of the program in node_modules, and makes a new one (bundle.ts) when a source has
// changed.
//
// The program and its dependencies are 1,500 modules. Loading them one by one takes half a second
// of CPU at each start, and 19 MB of memory for as long as the node runs
// (docs/operate/resources.md). The bundle has few files:
//
//   node_modules/.cache/halley/program/<digest of the sources>/
//     main.mjs      the program; lazy imports are in files of their own
//     short.mjs     the commands that only ask a node
//     worker.mjs    a thread of the sandbox
//
// This is plain JavaScript, so that Node need not load its TypeScript compiler at each start.

// halley.js says why Node's modules are not imported.
const { hash } = process.getBuiltinModule('node:crypto')
const {
  chmodSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync
} = process.getBuiltinModule('node:fs')
const { join, relative } = process.getBuiltinModule('node:path')
const { fileURLToPath, pathToFileURL } = process.getBuiltinModule('node:url')

const CHECKOUT = fileURLToPath(new URL('../../../../', import.meta.url))
const BUILDER = fileURLToPath(new URL('./bundle.ts', import.meta.url))
const SOURCES = fileURLToPath(new URL('../src/main.ts', import.meta.url))

/** Number of bundles that are kept. A running process may still load a file from an older one. */
const KEPT = 4

/** An unfinished build that is older than this was killed. */
const ABANDONED_MS = 3_600_000

/** If the folder cannot be written, the program runs from its sources without a warning. */
const UNWRITABLE = new Set(['EACCES', 'EPERM', 'EROFS', 'ENOSPC'])

/**
 * The URL of the module to run: the bundle, which is built if necessary, or the sources if that
 * fails.
 * @param {string} cache folder of the bundles
 * @param {string} entry the file of the bundle
 */
export function programIn(cache, entry) {
  const builds = join(cache, 'program')
  const list = join(cache, 'sources.txt')
  // The fast path takes the list of sources from the last build, because listing the folders takes
  // half as long as the digest. A new source is still noticed: it matters only once a known source
  // has been changed to import it.
  const known = existsSync(list) ? readFileSync(list, 'utf8').split('\n') : []
  const unchanged = join(builds, digestOf(known), entry)
  if (existsSync(unchanged)) return pathToFileURL(unchanged).href

  const sources = listSources()
  const build = join(builds, digestOf(sources))
  const main = join(build, entry)
  try {
    if (!existsSync(main)) buildInto(builds, build)
    writeFileSync(list, sources.join('\n'))
  } catch (error) {
    if (existsSync(main)) return pathToFileURL(main).href
    const { code = '', message } = /** @type {NodeJS.ErrnoException} */ (error)
    if (!UNWRITABLE.has(code)) console.error(`halley: runs from its sources: ${message}`)
    return pathToFileURL(SOURCES).href
  }
  return pathToFileURL(main).href
}

/** @param {string} builds @param {string} build */
function buildInto(builds, build) {
  mkdirSync(builds, { recursive: true })
  const fresh = mkdtempSync(join(builds, 'new-'))
  try {
    // The bundler runs in its own process, so that its memory is freed afterwards.
    const { spawnSync } = process.getBuiltinModule('node:child_process')
    const { status, stderr, error } = spawnSync(process.execPath, [BUILDER, fresh], {
      encoding: 'utf8'
    })
    if (error !== undefined) throw error
    if (status !== 0) throw new Error(`cannot build the program: ${stderr.trim().split('\n')[0]}`)
    chmodSync(fresh, 0o755)
    renameSync(fresh, build)
  } catch (error) {
    rmSync(fresh, { recursive: true, force: true })
    // Another process may have built the same bundle in the meantime.
    if (existsSync(join(build, 'main.mjs'))) return
    throw error
  }
  const others = readdirSync(builds).map((name) => ({
    name,
    at: statSync(join(builds, name)).mtimeMs
  }))
  // Only the newest KEPT bundles stay. A recent `new-` folder stays too, because another process
  // may still be building in it.
  const done = others.filter(
    ({ name, at }) => !name.startsWith('new-') || Date.now() - at > ABANDONED_MS
  )
  for (const { name } of done.sort((a, b) => b.at - a.at).slice(KEPT))
    rmSync(join(builds, name), { recursive: true, force: true })
}

/**
 * The files that the bundle is made of, relative to the checkout. package-lock.json stands for the
 * libraries.
 */
function listSources() {
  const patterns = [
    '{packages/*/*,sandbox}/src/**',
    'packages/tools/{cli,console}/bin/*',
    'package-lock.json'
  ]
  const entries = globSync(patterns, {
    cwd: CHECKOUT,
    withFileTypes: true,
    exclude: ['**/node_modules']
  })
  const files = entries.filter((entry) => entry.isFile())
  return files.map(({ parentPath, name }) => relative(CHECKOUT, join(parentPath, name))).sort()
}

/**
 * A hash of the name, size and time of each file, and of the place of the checkout and the version
 * of Node.
 * @param {string[]} files relative to the checkout
 */
function digestOf(files) {
  // Formatting the numbers as text would take as long as reading them.
  const stamps = new Float64Array(2 * files.length)
  // V8 would optimize a loop, which costs more than it saves here.
  files.forEach((file, at) => {
    const stats = statSync(CHECKOUT + file, { throwIfNoEntry: false })
    stamps[2 * at] = stats?.size ?? -1
    stamps[2 * at + 1] = stats?.mtimeMs ?? -1
  })
  const parts = [process.version, CHECKOUT, hash('sha256', stamps), files.join('\n')]
  return hash('sha256', parts.join('\n')).slice(0, 32)
}
