// Recognises JavaScript that was compiled from TypeScript, and finds the declarations or the
// sources of its classes. Only these show which methods are public (visibility.ts).
import { existsSync } from 'node:fs'
import { basename, dirname, join, relative, resolve, sep } from 'node:path'
import type { Class } from '@babel/types'
import { Module, nameOf } from '../bundle/module.ts'
import type { Sources } from '../bundle/sources.ts'
import { nearest, tsconfigOf } from '../bundle/tsconfig.ts'
import { unlessFaulty } from '../errors.ts'
import { isTypeScript } from '../files.ts'
import type { Declared } from './chain.ts'

const SOURCE_MAP = /^\/\/# sourceMappingURL=(\S+)/m
const OUTPUT_FOLDER = /^(?:dist(?:[-.].*)?|build|out)$/i
const COMPILER_HELPER = /\b__(?:decorate|esDecorate|awaiter|classPrivateField|publicField)/

/**
 * Whether anything suggests that a compiler wrote the file.
 * @param subclasses the files of the classes that extend the class in this file
 */
export async function isCompiled(
  { path, text }: Module,
  subclasses: readonly Module[],
  sources: Sources
): Promise<boolean> {
  if (SOURCE_MAP.test(text) || COMPILER_HELPER.test(text)) return true
  if (existsSync(`${path}.map`) || typedFiles(path).length > 0) return true
  const manifest = nearest(path, 'package.json')
  // A file of another package counts as compiled, and so does one in a folder for a build's output.
  if (!sources.isOwn(path) || manifest !== nearest(sources.main, 'package.json')) return true
  const folders = relative(dirname(manifest ?? sources.root), dirname(path)).split(sep)
  if (folders.some((folder) => OUTPUT_FOLDER.test(folder))) return true
  const outDir = (await tsconfigOf(sources, path))?.options.outDir
  const projectDir = dirname(manifest ?? sources.main)
  if (typeof outDir === 'string' && path.startsWith(outDir + sep) && outDir !== projectDir)
    return true
  // A project in TypeScript says `allowJs` if it has JavaScript of its own.
  const typed = subclasses.findLast((one) => isTypeScript(one.path))
  return typed !== undefined && (await tsconfigOf(sources, typed.path))?.options.allowJs !== true
}

/**
 * Finds the TypeScript declarations of a compiled class. The first of these places that has any
 * wins: the files beside the compiled one, its source map, the types of its package, the sources of
 * its project. Empty if none has the class.
 */
export async function originalsOf(declared: Declared, sources: Sources): Promise<Declared[]> {
  const { module, node } = declared
  const names = namesOf(module, node)
  for (const candidates of [
    () => withImports(typedFiles(module.path), sources),
    () => mappedSources(module, sources),
    async () => withImports(await packageTypes(module.path, sources), sources),
    async () => withImports(await projectSource(module.path, sources), sources)
  ]) {
    const found = (await candidates()).flatMap((other, at) => {
      // The name `default` identifies the class only in the first file, and only if the class has
      // no other name. Many files have a default export.
      const isSame = (name: string) =>
        names.includes(name) && (name !== 'default' || (at === 0 && names.length === 1))
      return classesOf(other).flatMap((one) =>
        namesOf(other, one).some(isSame) ? { module: other, node: one } : []
      )
    })
    if (found.length > 0) return found
  }
  return []
}

function classesOf({ declarations }: Module): Class[] {
  return declarations
    .flatMap((one) =>
      one.type === 'VariableDeclaration' ? one.declarations.map(({ init }) => init) : one
    )
    .filter((one) => one?.type === 'ClassDeclaration' || one?.type === 'ClassExpression')
}

/** The names under which a class is declared or exported. */
function namesOf(module: Module, node: Class): string[] {
  const exported = module.statements.flatMap((one) =>
    one.type === 'ExportNamedDeclaration'
      ? one.specifiers.map(({ exported }) => nameOf(exported))
      : []
  )
  const isThis = (name: string) =>
    (module.exported(name) as { node?: Class } | undefined)?.node === node
  return [
    ...new Set([module.nameOfClass(node) ?? [], ...[...exported, 'default'].filter(isThis)].flat())
  ]
}

/** The declarations or the source that TypeScript takes for an import of this path. */
function typedFiles(path: string): string[] {
  // `cart.mjs` has the stem `cart` and the flavour `m`, so `cart.mts` and `cart.d.mts` come first.
  const [, stem = path, flavour = ''] = /^(.*?)(?:\.d)?\.([cm]?)[jt]s$/i.exec(path) ?? []
  const names = [`.${flavour}ts`, `.d.${flavour}ts`, '.d.ts', '/index.d.ts'].map(
    (ending) => stem + ending
  )
  return names.filter((name) => existsSync(name)).slice(0, 1)
}

async function packageTypes(path: string, sources: Sources): Promise<string[]> {
  const manifest = nearest(path, 'package.json')
  if (manifest === undefined) return []
  const named = (await sources.text(manifest)).matchAll(/"typ(?:es|ings)"\s*:\s*"([^"*]+)"/g)
  return [...named].flatMap(([, name = '']) => typedFiles(join(dirname(manifest), name)))
}

/** The file that `tsc` compiles to this path, as `src/cart.ts` to `dist/cart.js`. */
async function projectSource(path: string, sources: Sources): Promise<string[]> {
  const config = await tsconfigOf(sources, path)
  const { outDir, rootDir } = config?.options ?? {}
  if (config === undefined || typeof outDir !== 'string' || !path.startsWith(outDir + sep))
    return []
  // Without a `rootDir`, tsc takes the folder that all sources share. The two usual ones are tried.
  const roots =
    typeof rootDir === 'string'
      ? [rootDir]
      : ['.', 'src'].map((one) => join(dirname(config.path), one))
  return roots.flatMap((root) => typedFiles(join(root, relative(outDir, path))))
}

/** The modules, and all that they import by relative paths. */
async function withImports(files: readonly string[], sources: Sources): Promise<Module[]> {
  const paths = new Set(files)
  const modules: Module[] = []
  for (const path of paths) {
    const module = await sources.module(path).catch(unlessFaulty)
    if (module === undefined) continue
    modules.push(module)
    for (const node of module.statements) {
      const from = 'source' in node ? node.source?.value : undefined
      if (from?.startsWith('.'))
        for (const file of typedFiles(resolve(dirname(path), from))) paths.add(file)
    }
  }
  return modules
}

/** The TypeScript files that the module's source map contains or names. */
async function mappedSources({ path, text }: Module, sources: Sources): Promise<Module[]> {
  const url = SOURCE_MAP.exec(text)?.[1] ?? `${basename(path)}.map`
  const inline = /^data:.*;base64,(.*)/.exec(url)?.[1]
  const file = inline === undefined ? join(dirname(path), url) : path
  if (!existsSync(file)) return []
  try {
    const map = JSON.parse(
      inline === undefined ? await sources.text(file) : Buffer.from(inline, 'base64').toString()
    )
    const modules: Module[] = []
    for (const [at, name] of (Array.isArray(map?.sources) ? map.sources : []).entries()) {
      const source = resolve(dirname(file), String(map.sourceRoot ?? ''), String(name))
      const content: unknown = map.sourcesContent?.[at]
      if (!isTypeScript(source)) continue
      if (typeof content === 'string') modules.push(new Module(source, name, content))
      else if (existsSync(source)) modules.push(await sources.module(source))
    }
    return modules
  } catch (error) {
    // The methods that a faulty map would have described stay hidden.
    if (!(error instanceof SyntaxError)) unlessFaulty(error)
    return []
  }
}
