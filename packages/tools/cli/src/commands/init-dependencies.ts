// For `halley init`: decides where a new project's dependency `halley-dht` comes from, and runs npm
// to install its packages.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdir, readdir } from 'node:fs/promises'
import { dirname, join, relative, resolve, sep } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { CliError, readText } from '@halley/cli-kit'
import manifest from '../../package.json' with { type: 'json' }

/** The root of the checkout, or `dist` in an installed package. */
const ROOT = resolve(fileURLToPath(new URL('../../../../..', import.meta.url)))

/** The project's folder for a copy of Halley. */
const VENDOR = 'vendor'

export interface Dependency {
  /** The entry of `halley-dht` in the project's package.json. */
  readonly version: string
  /** The path of a tarball that was put into the project. */
  readonly copy?: string
}

/**
 * Makes the project depend on the Halley that is running: on its checkout, on the registry or URL
 * that it was installed from, or on a copy.
 *
 * A project is never linked to an installed package. That one may be updated or removed, and would
 * not find the project's React.
 * @throws CliError INSTALL_FAILED
 */
export async function halleyFor(project: string): Promise<Dependency> {
  if (existsSync(join(ROOT, 'build.js')))
    return { version: `file:${relative(project, ROOT).split(sep).join('/')}` }
  const installed = dirname(ROOT)
  const origin = await originOf(installed)
  if (origin?.includes('/halley-dht/-/halley-dht-')) return { version: `^${manifest.version}` }
  if (origin !== undefined && !origin.startsWith('file:')) return { version: origin }
  const copy = await pack(installed, project)
  return { version: `file:${copy}`, copy }
}

/** Where npm got the package. It keeps no record of a global installation. */
async function originOf(installed: string): Promise<string | undefined> {
  const record = join(dirname(installed), '.package-lock.json')
  if (!existsSync(record)) return undefined
  return JSON.parse(await readText(record)).packages?.['node_modules/halley-dht']?.resolved
}

/** Returns the path of the tarball within the project. */
async function pack(installed: string, project: string): Promise<string> {
  const vendor = join(project, VENDOR)
  await mkdir(vendor)
  // In the environment, the path needs no quoting for the shell.
  const failure = await npm('pack --ignore-scripts', installed, {
    npm_config_pack_destination: vendor
  })
  if (failure === undefined) return `${VENDOR}/${(await readdir(vendor))[0]}`
  const message = `"npm pack" failed in ${installed} (${failure}), so no project was made`
  throw new CliError('INSTALL_FAILED', message, { folder: installed })
}

/** Whether all dependencies of the project are installed, in its folder or in one above. */
export async function isInstalled(folder: string): Promise<boolean> {
  const { dependencies, devDependencies } = JSON.parse(await readText(join(folder, 'package.json')))
  const isFound = (name: string, from: string): boolean =>
    existsSync(join(from, 'node_modules', name)) ||
    (dirname(from) !== from && isFound(name, dirname(from)))
  return Object.keys({ ...dependencies, ...devDependencies }).every((name) => isFound(name, folder))
}

/** @throws CliError INSTALL_FAILED */
export async function install(folder: string): Promise<void> {
  // No retries: without a network they would take minutes.
  const failure = await npm(
    'install --no-audit --no-fund --prefer-offline --fetch-retries=0',
    folder
  )
  if (failure === undefined) return
  const message = `"npm install" failed in ${folder} (${failure}): run it again there`
  throw new CliError('INSTALL_FAILED', message, { folder })
}

/** Returns why the command failed, or undefined. */
async function npm(
  command: string,
  cwd: string,
  env: NodeJS.ProcessEnv = {}
): Promise<string | undefined> {
  // A shell is needed, because npm is a script on Windows.
  const child = spawn(`npm ${command}`, {
    cwd,
    env: { ...process.env, ...env },
    stdio: ['ignore', 'ignore', 'pipe'],
    shell: true
  })
  const [errorText, [code]] = await Promise.all([text(child.stderr), once(child, 'close')])
  return code === 0 ? undefined : (/^npm error code (\S+)/m.exec(errorText)?.[1] ?? `exit ${code}`)
}
