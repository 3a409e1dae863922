// Gives a checkout a recent Node, from conda-forge, where the machine's own is too old for Halley or for its tests:
//
//   node_modules/.node        a conda environment. It is made in a folder beside this one and then renamed, so it is always complete.
//   node_modules/.bin/node    links there. npm's scripts and the launcher (halley.js) find it.
//
// Plain JavaScript, because old versions of Node run it.
import { spawnSync } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync
} from 'node:fs'
import { join } from 'node:path'
import process from 'node:process'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'

/** The oldest Node that runs Halley. */
export const NEEDED = '22.18'
/** The Node that Halley is developed on. The tests and benchmarks of a checkout may use all its features. */
export const NEEDED_BY_TESTS = '26'

const MODULES = fileURLToPath(new URL('../../../../node_modules', import.meta.url))

/** Each of these can install packages of conda-forge. `micromamba shell init` and `conda init` set the two variables. */
const INSTALLERS = [process.env.MAMBA_EXE, 'micromamba', 'mamba', process.env.CONDA_EXE, 'conda']

/**
 * The second try needs no network, if an earlier installation left its packages on this machine. The last ones do not use these packages,
 * which may be damaged, and then not even the user's own folder, which may be missing or closed. `own` names the variables of such folders.
 */
const TRIES = [
  { pauseMs: 0, own: [] },
  { pauseMs: 0, own: [], isOffline: true },
  { pauseMs: 10_000, own: ['CONDA_PKGS_DIRS', 'MAMBA_ROOT_PREFIX'] },
  { pauseMs: 30_000, own: ['CONDA_PKGS_DIRS', 'MAMBA_ROOT_PREFIX', 'HOME'] }
]

/** An installation that is older than this was killed. */
const ABANDONED_MS = 3_600_000

/** How much of an installer's complaint is repeated. The cause comes first. */
const COMPLAINT_LINES = 4

/** @param {string} version @param {string} needed */
export function isRecent(version, needed = NEEDED) {
  const [major = 0, minor = 0] = version.split('.').map(Number)
  const [neededMajor = 0, neededMinor = 0] = needed.split('.').map(Number)
  return major > neededMajor || (major === neededMajor && minor >= neededMinor)
}

/** The Node of this checkout, if it has one. */
export function ownNode() {
  const node = join(MODULES, '.bin/node')
  return existsSync(node) ? node : undefined
}

/** Installs Node into the folder `modules`, unless it has one that works. */
export async function installNode(modules = MODULES, installers = INSTALLERS, pause = setTimeout) {
  mkdirSync(join(modules, '.bin'), { recursive: true })
  if (!works(join(modules, '.node'))) await makeEnvironment(modules, installers, pause)
  const link = join(modules, `.bin/node-${process.pid}`)
  symlinkSync('../.node/bin/node', link)
  renameSync(link, join(modules, '.bin/node'))
}

/** @param {string} environment */
function works(environment) {
  const words = ['-p', 'process.versions.node']
  const { stdout } = spawnSync(join(environment, 'bin/node'), words, { encoding: 'utf8' })
  return isRecent(stdout ?? '', NEEDED_BY_TESTS)
}

/** @param {string} modules @param {(string | undefined)[]} installers @param {(ms: number) => Promise<unknown>} pause */
async function makeEnvironment(modules, installers, pause) {
  // There an environment has other folders.
  if (process.platform === 'win32') throw new Error('this is possible on Linux and macOS only')
  const installer = installers.find((name) => name && spawnSync(name, ['--version']).error === undefined)
  if (installer === undefined) throw new Error('there is no micromamba, mamba or conda to do it')
  console.log(
    `Installing Node ${NEEDED_BY_TESTS} from conda-forge into this checkout, because this is ${process.version}.`
  )
  removeAbandoned(modules)
  const folder = mkdtempSync(join(modules, '.node-'))
  try {
    let complaint = ''
    for (const { pauseMs, own, isOffline = false } of TRIES) {
      if (pauseMs > 0) {
        console.log(`${complaint}\nTrying again in ${pauseMs / 1000} s.`)
        await pause(pauseMs)
      }
      const environment = join(folder, 'environment')
      const variables = Object.fromEntries(own.map((name) => [name, folder]))
      const failure = create(environment, installer, isOffline ? ['--offline'] : [], variables)
      if (failure === undefined) return putInPlace(environment, join(modules, '.node'))
      if (!isOffline) complaint = failure
    }
    throw new Error(complaint)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

/** @param {string} modules */
function removeAbandoned(modules) {
  for (const name of readdirSync(modules)) {
    const folder = join(modules, name)
    const madeMs = statSync(folder, { throwIfNoEntry: false })?.mtimeMs ?? Number.POSITIVE_INFINITY
    if (name.startsWith('.node-') && Date.now() - madeMs > ABANDONED_MS)
      rmSync(folder, { recursive: true, force: true })
  }
}

/** @param {string} fresh @param {string} place */
function putInPlace(fresh, place) {
  try {
    renameSync(fresh, place)
  } catch {
    // Another installation was faster, or what is there does not work.
    if (works(place)) return
    rmSync(place, { recursive: true, force: true })
    renameSync(fresh, place)
  }
}

/**
 * Makes an environment with Node.
 * @returns {string | undefined} why it failed
 * @param {string} environment @param {string} installer @param {string[]} options @param {Record<string, string>} variables
 */
function create(environment, installer, options, variables) {
  rmSync(environment, { recursive: true, force: true })
  const words = [
    'create',
    '--yes',
    '--override-channels',
    '--channel',
    'conda-forge',
    `nodejs=${NEEDED_BY_TESTS}`,
    ...options
  ]
  const { status, signal, stderr } = spawnSync(installer, [...words, '--prefix', environment], {
    env: { ...process.env, ...variables },
    // Without `--quiet`, because micromamba would not say then why it failed.
    stdio: ['ignore', 'ignore', 'pipe'],
    encoding: 'utf8'
  })
  if (status === 0 && works(environment)) return undefined
  // micromamba and mamba say much else before.
  const cause = stderr.slice(Math.max(0, stderr.search(/^(critical|error)/m)))
  const lines = cause.split('\n').filter((line) => line.trim() !== '')
  if (status === 0) lines.unshift('the installed Node does not run here')
  return [`${installer} failed (${signal ?? status}):`, ...lines.slice(0, COMPLAINT_LINES)].join('\n')
}
