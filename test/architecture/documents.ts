// Checks the documents: every path between backticks exists, and every link leads to an existing
// file and heading. Also checks the files that comments name.
import { type Complaint, resolve } from './packages.ts'

const PATH = /^(?:packages|sandbox|test|examples|benchmarks|docs)\/[\w@./-]+$/

/** @param exists is called with paths from the root of the repository */
export function checkPaths(
  path: string,
  text: string,
  exists: (path: string) => boolean
): Complaint[] {
  return text.split('\n').flatMap((content, at) =>
    [...content.matchAll(/`([^`]+)`/g)]
      .map(([, quoted]) => quoted!.replace(/:\d+$/, ''))
      .filter((quoted) => PATH.test(quoted) && !exists(quoted.replace(/\/$/, '')))
      .map((quoted) => ({
        path,
        line: at + 1,
        rule: 'paths',
        found: `\`${quoted}\` does not exist`,
        instead: 'name the present path, or remove it'
      }))
  )
}

export const COMMENT = /^\s*(?:\/\/|\/?\*).*| \/\/ .*/
/**
 * A source file or a page. A name after a placeholder or a wildcard, as in `NAME.aso.ts` or
 * `*.test.ts`, is not one.
 */
const FILE =
  /(?<![\w@./*-])(?:\.\.?\/)*((?:[a-z][a-z\d-]*\/)*[a-z][a-z\d-]*(?:\.test)?\.(?:tsx?|md))\b/g

/**
 * Comments abbreviate paths: `objects/chains.ts` stands for
 * packages/dht/objects/src/handlers/chains.ts. So a name counts as existing if some file has that
 * name, and has the named folders in its path.
 *
 * @param files all paths from the root of the repository
 */
export function checkComments(path: string, text: string, files: readonly string[]): Complaint[] {
  const exists = (named: string): boolean => {
    const folders = named.split('/')
    const name = `/${folders.pop()}`
    return files.some(
      (file) =>
        `/${file}`.endsWith(name) && folders.every((folder) => file.split('/').includes(folder))
    )
  }
  return text.split('\n').flatMap((content, at) =>
    [...(COMMENT.exec(content)?.[0] ?? '').matchAll(FILE)]
      .filter(([, named]) => !exists(named!))
      .map(([, named]) => ({
        path,
        line: at + 1,
        rule: 'paths',
        found: `${named} does not exist`,
        instead: 'name the present path, or remove it'
      }))
  )
}

/**
 * @param read returns the text of a file by its path from the root of the repository, or undefined
 *   if there is none
 */
export function checkLinks(
  path: string,
  text: string,
  read: (path: string) => string | undefined
): Complaint[] {
  return text.split('\n').flatMap((content, at) =>
    [...content.matchAll(/\]\(([^)\s]+)\)/g)].flatMap(([, target = '']) => {
      if (/^\w+:/.test(target)) return []
      const [file = '', fragment] = target.split('#')
      const other = file === '' ? path : resolve(path, `./${file}`)
      const found = read(other)
      if (found !== undefined && (fragment === undefined || anchorsOf(found).has(fragment)))
        return []
      return [
        {
          path,
          line: at + 1,
          rule: 'links',
          found: `${target} leads nowhere`,
          instead: 'correct it'
        }
      ]
    })
  )
}

/** The anchors of a document: those that GitHub makes of headings, and those in HTML. */
function anchorsOf(text: string): ReadonlySet<string> {
  const headings = [...text.matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replace(/[^\p{L}\p{N}_ -]/gu, '')
      .replaceAll(' ', '-')
  )
  return new Set([...headings, ...[...text.matchAll(/<a id="([^"]+)">/g)].map(([, id = '']) => id)])
}
