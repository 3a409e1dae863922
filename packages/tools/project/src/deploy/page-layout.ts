// Arranges the files of a built page as the nodes store them: below the page's base path, and with its settings in one more file. A node of
// 0.3.0 knows no settings, and still finds each file at its address.
import { decodeText, HEADERS_FILE, HeaderRules, PAGE_SETTINGS_FILE, type PageSettings } from '@halley/model'
import { baseOf, missingCode } from '../page-base.ts'

/** The bytes of each file, by its path. */
export type Contents = ReadonlyMap<string, Buffer>

/**
 * @param chosenBase of the package.json. Default: the one that the page's links have
 * @param hashed the paths that the bundler has named after their contents
 */
export function layOut(
  built: Contents,
  chosenBase: string | undefined,
  hashed: readonly string[]
): { contents: Contents; notes: string[] } {
  const files = new Map(built)
  const rules = new HeaderRules(decodeLoosely(files.get(HEADERS_FILE)))
  files.delete(HEADERS_FILE)
  // A build without prerendered pages may have only the file for its routes.
  const index = (files.get('index.html') ?? files.get('200.html')) as Buffer
  files.set('index.html', index)

  const has = (path: string): boolean => files.has(path)
  const base = chosenBase ?? baseOf(decodeLoosely(index), has)
  const contents = new Map(Array.from(files, ([path, bytes]) => [base + path, bytes]))
  // A node of 0.3.0 looks for these only at the root.
  for (const [path, bytes] of files)
    if (path === 'index.html' || path === '404.html') contents.set(path, bytes)

  const settings: PageSettings = {
    base,
    headers: rules.lines,
    hashed: hashed
      .filter(has)
      .map((path) => base + path)
      .sort()
  }
  if (Object.values(settings).some(({ length }) => length > 0))
    contents.set(PAGE_SETTINGS_FILE, Buffer.from(JSON.stringify(settings)))

  const notes = [
    ...(chosenBase === undefined && base !== ''
      ? [`the page is served at /${base}, which its links name`]
      : []),
    ...missingCode(decodeLoosely(index), base, has).map(
      (path) => `index.html loads /${path}, which the page lacks`
    ),
    ...rules.problems
  ]
  return { contents, notes }
}

/** Links and headers are ASCII, so a file in an unknown encoding is no reason to refuse a page. */
export function decodeLoosely(bytes: Buffer = Buffer.alloc(0)): string {
  return decodeText(bytes) ?? bytes.toString('latin1')
}
