// Chooses which build of an npm package goes into a bundle. The sandbox is like a web worker: it
// has web globals, but neither a DOM nor Node's modules. So the bundle gets the first of these
// builds that needs neither: the build for workers, the one for browsers, and the default one.
//
// esbuild's `conditions` cannot say this, because the order of a package's `exports` decides among
// them. So each build is bundled on trial.

import { isBuiltin } from 'node:module'
import { dirname } from 'node:path'
import { readWhole } from '@halley/clock/files'
import type { BuildOptions, OnResolveArgs, PluginBuild } from 'esbuild'
import { build } from './esbuild.ts'
import { nearest } from './tsconfig.ts'

export const NODE_ENV = { 'process.env.NODE_ENV': '"production"' }

const DEFAULT: BuildOptions = {
  platform: 'neutral',
  mainFields: ['module', 'main'],
  conditions: ['module']
}
const WORKER: BuildOptions = { ...DEFAULT, conditions: ['worker', 'workerd', 'module'] }
const BROWSER: BuildOptions = { platform: 'browser' }

const MISSING_GLOBALS =
  'document window navigator DOMParser HTMLElement XMLHttpRequest process Buffer'.split(' ')
/**
 * A trial renames each missing global with this prefix, so that a text search finds its uses, and
 * no local variable of the same name.
 */
const MARK = '__halley_lacks_'
const PACKAGE = /^[^./]/

/** The `pluginData` of a request that esbuild resolves by itself, which gives the browser build. */
const AS_FOR_BROWSERS = 'as for browsers'

/** A build of a package that esbuild could bundle. `path` is its entry file. */
interface Trial {
  readonly path: string
  readonly sideEffects: boolean
  /** Whether the build uses no missing global, except after asking for its `typeof`. */
  readonly fits: boolean
}

export function choosePackageBuilds(bundler: PluginBuild): void {
  const choices = new Map<string, Promise<Trial | undefined>>()
  bundler.onResolve({ filter: PACKAGE }, async (request) => {
    const { path: specifier, kind, resolveDir, pluginData } = request
    if (pluginData === AS_FOR_BROWSERS || resolveDir === '') return undefined
    const options = { kind, resolveDir, namespace: 'file', pluginData: AS_FOR_BROWSERS }
    const forBrowsers = await bundler.resolve(specifier, options)
    const manifest = forBrowsers.namespace === 'file' ? await manifestOf(forBrowsers.path) : ''
    // Trials are needed only if the package's manifest has a build for workers or for browsers, or
    // if the import fails for browsers. Returning undefined leaves the import to esbuild.
    const forWorkers = forBrowsers.errors.length > 0 || /"workerd?"\s*:/.test(manifest)
    if (!forWorkers && !/"browser"\s*:/.test(manifest)) return undefined
    const id = `${kind} ${forBrowsers.path || `${resolveDir} ${specifier}`}`
    const builds = forWorkers ? [WORKER, BROWSER] : [BROWSER, DEFAULT]
    const chosen = await choices.getOrInsertComputed(id, () => choose(request, builds))
    if (chosen === undefined || chosen.path === forBrowsers.path) return undefined
    return { path: chosen.path, sideEffects: chosen.sideEffects }
  })
}

/**
 * The text of the nearest package.json above a file. If it has no `name`, it may exist only to set
 * its folder's module type, so the text of the next package.json above is appended.
 */
async function manifestOf(file: string): Promise<string> {
  const path = nearest(file, 'package.json')
  if (path === undefined) return ''
  const text = String(await readWhole(path))
  return text.includes('"name"') ? text : text + (await manifestOf(dirname(path)))
}

/**
 * The first build that fits. If none does, the first that could be bundled, unless that is the
 * default build, which may be meant for Node.js.
 */
async function choose(
  request: OnResolveArgs,
  builds: readonly BuildOptions[]
): Promise<Trial | undefined> {
  let fallback: Trial | undefined
  for (const options of builds) {
    const tried = await trial(request, options)
    if (tried?.fits) return tried
    if (options !== DEFAULT) fallback ??= tried
  }
  return fallback
}

/**
 * Bundles one build of a package, to learn whether it uses missing globals. Returns undefined if
 * the build does not exist, or cannot be bundled. Other packages that it imports are left out,
 * because their builds are chosen separately.
 */
async function trial(
  { path: specifier, kind, resolveDir }: OnResolveArgs,
  options: BuildOptions
): Promise<Trial | undefined> {
  let found: Omit<Trial, 'fits'> | undefined
  const setup = (bundler: PluginBuild) =>
    bundler.onResolve({ filter: PACKAGE }, async ({ path, importer, pluginData }) => {
      if (importer === '<stdin>')
        found = await bundler.resolve(path, { kind, resolveDir, pluginData: true })
      // `pluginData` marks the request of the line above, which comes through this hook again.
      const isOther =
        importer !== '<stdin>' && !pluginData && !isBuiltin(path) && !/^#|:/.test(path)
      return isOther ? { external: true } : undefined
    })
  const quoted = JSON.stringify(specifier)
  const contents =
    kind === 'require-call' ? `export default require(${quoted})` : `export * as all from ${quoted}`
  const built = await build({
    ...options,
    stdin: { contents, resolveDir },
    bundle: true,
    write: false,
    format: 'esm',
    minifyWhitespace: true,
    define: {
      ...NODE_ENV,
      ...Object.fromEntries(MISSING_GLOBALS.map((name) => [name, MARK + name]))
    },
    logLevel: 'silent',
    plugins: [{ name: 'trial', setup }]
  }).catch(() => undefined)
  const code = built?.outputFiles?.[0]?.text
  if (code === undefined || found === undefined) return undefined
  const fits = MISSING_GLOBALS.every(
    (name) => !code.includes(MARK + name) || code.includes(`typeof ${MARK}${name}`)
  )
  return { ...found, fits }
}
