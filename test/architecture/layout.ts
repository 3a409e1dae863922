// Checks that files are in the right place: the folders of some packages and the order in which
// they may import each other, the folders of the manual, and the names of twins. Twins are two
// files that do the same job, one for always-writable objects and one for ordered objects.
import { type Complaint, isRelative, resolve, type Source } from './packages.ts'

const RULE = 'layout'
/**
 * The folders of the packages that have no loose files, the lowest first. A file may use types from
 * any folder, but code only from its own level and lower ones.
 */
const FOLDERS: Readonly<Record<string, readonly (readonly string[])[]>> = {
  'packages/dht/model': [
    ['crdt', 'old-data', 'peers', 'record', 'requests', 'settings', 'stored', 'values', 'wire']
  ],
  'packages/node/node': [['cores'], ['auth'], ['driver', 'health', 'old-data'], ['start']],
  'packages/interfaces/library': [['api'], ['start']]
}

/** The files that may lie directly in `src`: a package's entry points, and its table of errors. */
const LOOSE = ['index.ts', 'internal.ts', 'errors.ts']

/**
 * An exception to the order of folders: the driver reads the node's options, although they are in a
 * higher folder. That file imports nothing from the driver.
 */
const OPTIONS = 'packages/node/node/src/start/options.ts'

const MANUAL = ['start', 'build', 'operate', 'reference', 'more', 'internals']

/**
 * What exists once for each kind of object: the file name, and its folders for always-writable and
 * for ordered objects.
 */
const TWINS = [
  ['receipts.ts', 'packages/dht/request-path/src/request', 'packages/ordered/order/src/objects'],
  ['sources.ts', 'packages/node/node/src/driver/disk', 'packages/ordered/order/src/objects'],
  ['timers.ts', 'packages/dht/objects/src/events', 'packages/ordered/order/src/objects'],
  ['watchers.ts', 'packages/dht/request-path/src', 'packages/ordered/order/src/origin']
] as const

export function checkFolders(sources: readonly Source[]): Complaint[] {
  return sources.flatMap(({ path, home, imports }): Complaint[] => {
    const levels = FOLDERS[home.folder]
    const src = `${home.folder}/src/`
    if (levels === undefined || !path.startsWith(src)) return []
    if (LOOSE.includes(path.slice(src.length))) return []
    const levelOf = (file: string): number =>
      levels.findIndex((folders) => folders.some((folder) => file.startsWith(`${src}${folder}/`)))
    if (levelOf(path) < 0) {
      const instead = `move it into one of ${levels.flat().join(', ')}, or to the package that uses it`
      return [{ path, line: 1, rule: RULE, found: 'is in no folder of its package', instead }]
    }
    return imports.flatMap(({ specifier, line, isTypeOnly }) => {
      if (isTypeOnly || !isRelative(specifier)) return []
      const target = resolve(path, specifier)
      if (levelOf(target) <= levelOf(path) || target === OPTIONS) return []
      const instead = 'move what both need to the lower folder, or pass it in'
      return [{ path, line, rule: RULE, found: `'${specifier}' is in a higher folder`, instead }]
    })
  })
}

/** @param index the text of docs/README.md */
export function checkManual(documents: readonly string[], index: string): Complaint[] {
  const pages = documents.filter((path) => path.startsWith('docs/') && path !== 'docs/README.md')
  return pages.flatMap((path) => {
    const page = path.slice('docs/'.length)
    const complain = (found: string, instead: string) => [
      { path, line: 1, rule: RULE, found, instead }
    ]
    if (!MANUAL.includes(page.split('/')[0] ?? ''))
      return complain('is in no folder of the manual', `move it into one of ${MANUAL.join(', ')}`)
    return index.includes(`](${page})`)
      ? []
      : complain('is not in the index', 'list it in docs/README.md')
  })
}

export function checkTwins(exists: (path: string) => boolean): Complaint[] {
  return TWINS.flatMap(([name, ...folders]) => folders.map((folder) => `${folder}/${name}`))
    .filter((path) => !exists(path))
    .map((path) => ({
      path,
      line: 1,
      rule: RULE,
      found: 'is missing',
      instead: 'rename both twins together'
    }))
}
