// Checks that the report of the interfaces and the reference pages in docs match the code.
import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { describe, it } from 'node:test'
import { inspect } from 'node:util'
import { checkLinks } from '../../architecture/documents.ts'
import { assertNone } from '../../architecture/packages.ts'
import { documents, exists, read } from '../../architecture/repository.ts'
import { makePages, makeSitePages } from './pages/pages.ts'
import { makeReport, REPORT, survey } from './report.ts'

/** The members that need no doc comment, with the reason. */
const UNDESCRIBED: readonly (readonly [RegExp, string])[] = [
  [/^halley COUNTERS\./, 'the value of each is its description, which an editor shows as its type'],
  [
    /^halley-dht\/lab Settings\.\w+(?:\[\])?\./,
    "the fields within a group have their descriptions as data, for the lab's reference"
  ],
  [/^@halley\/client (?:KeySpace|OwnedKeys) new\(/, 'only the client calls these constructors']
]

const ADVICE =
  'If that is intended, run `npm run interfaces`. A break needs an entry in the changelog.'

const surveyed = await survey()
const now = await makeReport(surveyed)

describe('interfaces', () => {
  it('are as the report has them', () => {
    const [stored, current] = [readFileSync(REPORT, 'utf8'), now].map(
      (text) => new Set(text.split('\n'))
    )
    const changes = {
      removed: [...stored!.difference(current!)],
      added: [...current!.difference(stored!)]
    }
    assert.deepEqual(changes, { removed: [], added: [] }, `${inspect(changes)}\n${ADVICE}`)
  })

  it('have no function, class or constant that the manual does not name', () => {
    const manual = documents().filter((path) =>
      /^(?:docs\/(?!internals)|(?:sandbox\/)?README)/.test(path)
    )
    const named = new Set(manual.flatMap((path) => read(path).match(/\w+/g) ?? []))
    const unnamed = surveyed.declared.exports.filter(
      ({ name, isType }) => !isType && !named.has(name)
    )
    assert.deepEqual(
      unnamed.map(({ module, name }) => `${module} ${name}`),
      []
    )
  })
})

describe('public properties and methods', () => {
  it('have a description, which an editor shows', () => {
    const missing = surveyed.declared.undescribed.filter(
      (name) => !UNDESCRIBED.some(([pattern]) => pattern.test(name))
    )
    if (missing.length > 0) assert.fail(`\n${missing.join('\n')}\nGive each a doc comment.\n`)
  })
})

describe('reference pages', () => {
  const pages = makePages(now, surveyed)
  const sitePages = makeSitePages(surveyed)

  it('cut no type short', () => {
    // Three dots are no omission in a rest parameter, `...args`, or in a command's usage,
    // `[keys...]`.
    const omissions = [...pages, ...sitePages].flatMap(
      ({ text }) => text.match(/(?<!\w)\.\.\.(?![\w[]).*/g) ?? []
    )
    assert.deepEqual(omissions, [])
  })

  it('that only the site has are in the index, and have no broken links', () => {
    const found = (path: string) =>
      sitePages.find((page) => page.path === path)?.text ?? (exists(path) ? read(path) : undefined)
    for (const { path, section, text } of sitePages)
      assertNone(checkLinks(path, `${text}[index](library.md#${section})`, found))
  })

  for (const { path, text } of pages)
    it(`${basename(path)} is as the code has it`, () => {
      const isCurrent = existsSync(path) && readFileSync(path, 'utf8') === text
      assert.ok(isCurrent, `${path} is out of date: \`npm run interfaces\` regenerates it`)
    })
})
