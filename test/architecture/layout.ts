// Checks that every file has its room: the folders of the library and their order, the folders of
// the manual, and the names of twins.
import { type Complaint, isRelative, resolve, type Source } from './packages.ts'

const RULE = 'layout'
const LIBRARY = 'packages/interfaces/library/src/'

const ENTRIES = [`${LIBRARY}index.ts`, `${LIBRARY}internal.ts`]

/**
 * The library's folders, the lowest first. A file may use types from any folder, but code only from
 * its own level and lower ones.
 */
const LEVELS = [
  ['auth'],
  ['driver', 'health', 'old-data'],
  ['backup', 'topics'],
  ['api'],
  ['start']
]

/** These belong to the public API, and import nothing that is higher than their users. */
const SHARED = ['api/keys.ts', 'start/options.ts']

const MANUAL = ['start', 'build', 'operate', 'reference', 'more', 'internals']

/**
 * What exists once for each kind of object: the file name, and its folders for always-writable and
 * for ordered objects.
 */
const TWINS = [
  ['receipts.ts', 'packages/dht/request-path/src/request', 'packages/ordered/order/src/objects'],
  [
    'sources.ts',
    'packages/interfaces/library/src/driver/disk',
    'packages/ordered/order/src/objects'
  ],
  ['timers.ts', 'packages/dht/objects/src/events', 'packages/ordered/order/src/objects'],
  ['watchers.ts', 'packages/dht/request-path/src', 'packages/ordered/order/src/origin']
] as const

function levelOf(path: string): number {
  const [folder = ''] = path.slice(LIBRARY.length).split('/')
  return LEVELS.findIndex((folders) => folders.includes(folder))
}

export function checkLibrary(sources: readonly Source[]): Complaint[] {
  const inner = sources.filter(({ path }) => path.startsWith(LIBRARY) && !ENTRIES.includes(path))
  return inner.flatMap(({ path, imports }): Complaint[] => {
    if (levelOf(path) < 0) {
      const instead = `move it into one of ${LEVELS.flat().join(', ')}`
      return [{ path, line: 1, rule: RULE, found: 'is in no folder of the library', instead }]
    }
    return imports.flatMap(({ specifier, line, isTypeOnly }) => {
      if (isTypeOnly || !isRelative(specifier)) return []
      const target = resolve(path, specifier)
      if (levelOf(target) <= levelOf(path) || SHARED.includes(target.slice(LIBRARY.length)))
        return []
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
