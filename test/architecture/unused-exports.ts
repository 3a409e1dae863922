// Finds exported names that no other file imports.
//
// An import by a test counts, and so does an export from the package's index.ts. An exported type
// may also be needed by a signature in its own file, so it counts as used if the file mentions it.
// Declaration files are left out, because JavaScript imports from them.
import { SUBPATHS } from './layers.ts'
import { type Complaint, isRelative, PACKAGES, resolve, type Source } from './packages.ts'

/** @param others files that belong to no package, but import from packages */
export function checkUnusedExports(
  sources: readonly Source[],
  others: readonly Pick<Source, 'path' | 'imports'>[] = []
): Complaint[] {
  const used = new Set<string>()
  for (const { path, imports } of [...sources, ...others]) {
    for (const { specifier, names } of imports)
      for (const name of names)
        used.add(`${SUBPATHS.get(specifier) ?? fileOf(path, specifier)} ${name}`)
  }
  const candidates = sources.filter(
    ({ path, isTest }) => !isTest && path.includes('/src/') && !/(?:\/index|\.d)\.ts$/.test(path)
  )
  return candidates
    .filter(({ path }) => !used.has(`${path} *`))
    .flatMap(({ path, exports, tokens }) =>
      exports
        .filter(({ name }) => !used.has(`${path} ${name}`))
        .filter(
          ({ name, isType }) => !isType || tokens.filter(({ text }) => text === name).length === 1
        )
        .map(({ name, line }) => ({
          path,
          line,
          rule: 'unused exports',
          found: `nobody imports '${name}'`,
          instead: 'remove the `export`, or the declaration'
        }))
    )
}

/**
 * The file that an import names. For another package, this is its index.ts, unless the import names
 * a part.
 */
function fileOf(from: string, specifier: string): string {
  if (isRelative(specifier)) return resolve(from, specifier)
  const target = PACKAGES.find(({ name }) => `${specifier}/`.startsWith(`${name}/`))
  if (target === undefined) return specifier
  return `${target.folder}/src/${specifier.slice(target.name.length + 1) || 'index'}.ts`
}
