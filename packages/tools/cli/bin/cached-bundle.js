// Keeps a bundle of the program in node_modules, and makes a new one (bundle.ts) when a source has changed.
//
// The program and its dependencies are 1,500 modules. Loading them one by one takes half a second of CPU at each start, and 19 MB of memory
// for as long as the node runs (docs/operate/resources.md). The bundle has few files:
//
//   node_modules/.cache/halley/program/<digest of the sources>/main.mjs      the program; lazy imports are in files of their own
//                                                              worker.mjs    a thread of the sandbox
//
// This is plain JavaScript, so that Node need not load its TypeScript compiler at each start.
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  chmodSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync
} from 'node:fs'
import { join } from 'node:path'
import process from 'node:process'
import { fileURLToPath, pathToFileURL } from 'node:url'

const CHECKOUT = fileURLToPath(new URL('../../../../', import.meta.url))
const BUILDER = fileURLToPath(new URL('./bundle.ts', import.meta.url))
const CONSOLE = fileURLToPath(new URL('../../console/bin/build.ts', import.meta.url))
const SOURCES = fileURLToPath(new URL('../src/main.ts', import.meta.url))

/** Number of bundles that are kept. A running process may still load a file from an older one. */
const KEPT = 4

/** An unfinished build that is older than this was killed. */
const ABANDONED_MS = 3_600_000

/** If the folder cannot be written, the program runs from its sources without a warning. */
const UNWRITABLE = new Set(['EACCES', 'EPERM', 'EROFS', 'ENOSPC'])

/**
 * The URL of the module to run: the bundle, which is built if necessary, or the sources if that fails.
 * @param {string} cache folder of the bundles
 */
export function programIn(cache) {
  const builds = join(cache, 'program')
  const build = join(builds, digestOfSources())
  const main = join(build, 'main.mjs')
  if (!existsSync(main)) {
    try {
      buildInto(builds, build)
    } catch (error) {
      const { code = '', message } = /** @type {NodeJS.ErrnoException} */ (error)
      if (!UNWRITABLE.has(code)) console.error(`halley: runs from its sources: ${message}`)
      return pathToFileURL(SOURCES).href
    }
  }
  return pathToFileURL(main).href
}

/** @param {string} builds @param {string} build */
function buildInto(builds, build) {
  mkdirSync(builds, { recursive: true })
  const fresh = mkdtempSync(join(builds, 'new-'))
  try {
    // The bundler runs in its own process, so that its memory is freed afterwards.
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
  const others = readdirSync(builds).map((name) => ({ name, at: statSync(join(builds, name)).mtimeMs }))
  // Other processes may still be building.
  const done = others.filter(({ name, at }) => !name.startsWith('new-') || Date.now() - at > ABANDONED_MS)
  for (const { name } of done.sort((a, b) => b.at - a.at).slice(KEPT))
    rmSync(join(builds, name), { recursive: true, force: true })
}

/** A hash of the name, size and time of each source, of package-lock.json, and of the version of Node. */
function digestOfSources() {
  const hash = createHash('sha256').update(process.version)
  /** @param {string} file */
  const add = (file) => {
    const { size, mtimeMs } = statSync(file)
    hash.update(`${file} ${size} ${mtimeMs}\n`)
  }
  /** @param {string} folder */
  const walk = (folder) => {
    const entries = readdirSync(folder, { withFileTypes: true })
    for (const entry of entries.sort((a, b) => (a.name < b.name ? -1 : 1))) {
      const path = join(folder, entry.name)
      if (entry.name === 'node_modules') continue
      if (entry.isDirectory()) walk(path)
      else add(path)
    }
  }
  const packages = join(CHECKOUT, 'packages')
  for (const sources of globSync('*/*/src', { cwd: packages }).sort()) walk(join(packages, sources))
  walk(join(CHECKOUT, 'sandbox', 'src'))
  for (const file of [BUILDER, CONSOLE, join(CHECKOUT, 'package-lock.json')]) add(file)
  return hash.digest('hex').slice(0, 32)
}
