// Checks backward compatibility: everything that a release offered still exists. The report lists today's interfaces, and `released` holds
// the reports of earlier versions. Also checks that the reference pages in docs match the code.
import assert from 'node:assert/strict'
import { existsSync, globSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { describe, it } from 'node:test'
import { checkLinks } from '../architecture/documents.ts'
import { assertNone } from '../architecture/packages.ts'
import { exists, read } from '../architecture/repository.ts'
import { added, broken } from './compare.ts'
import { internalExports } from './pages/library.ts'
import { makePages, makeSitePages } from './pages/pages.ts'
import { makeReport, promised, REPORT, survey } from './report.ts'

/** Changes since a release that break no program, with the reason. Correcting a wrong result is not a breaking change. */
const CORRECTED: Readonly<Record<string, string>> = {
  '@halley/aso Storable': 'it takes what it took; what it refuses is now named in the message',
  '@halley/testing TestNetwork.drop(2)?': 'it takes what it took, and everything else that has an id',
  '@halley/testing TestNetwork.partition(1)!': 'the same',
  '@halley/aso TimerOptions.at?': 'it takes what it took, and a Date',
  '@halley/aso Query.where?': 'it takes what it took, and lists of values',
  '@halley/aso count(3).where?': 'the same',
  '@halley/aso comet.receive(1)!': 'it takes what it took, and lists of names',
  '@halley/aso comet.receive()': 'it returns what it returned, unless it is given a list',
  '@halley/aso Comet.put(1)!': 'it takes what it took, and `this` with nodes',
  '@halley/aso Comet.put(2)!': 'the same',
  '@halley/aso comet.put(1)!': 'the same',
  '@halley/aso comet.put(2)!': 'the same',
  'halley-dht/yjs/object YDocument.canWrite()': 'a subclass returns what it returned, or a promise of that',
  'halley Logs.heard(3)!': 'it takes what it took, and the outcomes of a batch',
  'halley HalleyNode.topics': 'it is a subtype of what it was, which adds `join`',
  '@halley/testing TestNode.topics': 'the same',
  'halley Value': 'it has gained Date, Map and Set, which only programs that store them get back',
  '@halley/client Value': 'the same',
  '@halley/sandbox Value': 'the same',
  'error INSTRUCTIONS_EXCEEDED': '429 asks clients to try again, and the handler would fail again',
  'error STEPS_EXCEEDED': 'the same',
  'error MEMORY_EXCEEDED': 'the same',
  'error STACK_EXCEEDED': 'the same',
  'error WALL_CLOCK_EXCEEDED': 'the node was paused, and the client did not ask too much'
}

/** Programs only get these from Halley, and no documented function takes a look-alike. So a new method demands nothing of them. */
const SEALED = [
  'halley Client',
  'halley Run',
  '@halley/client Client',
  '@halley/client KeySpace',
  '@halley/client OwnedKeys',
  '@halley/sandbox Sandbox'
]

/** The members that need no doc comment, with the reason. */
const UNDESCRIBED: readonly (readonly [RegExp, string])[] = [
  [/^halley COUNTERS\./, 'the value of each is its description, which an editor shows as its type'],
  [
    /^halley-dht\/lab Settings\.\w+(?:\[\])?\./,
    "the fields within a group have their descriptions as data, for the lab's reference"
  ],
  [/^@halley\/client (?:KeySpace|OwnedKeys) new\(/, 'only the client calls these constructors']
]

const surveyed = await survey()
const now = await makeReport(surveyed)

describe('interfaces', () => {
  it('are still there, as the report has them', (t) => {
    const before = readFileSync(REPORT, 'utf8')
    const faults = broken(before, now)
    const advice = 'If no release had it and that is intended: `npm run interfaces -- --broken`.'
    if (faults.length > 0) assert.fail(`\n${faults.join('\n')}\n${advice}\n`)
    const news = added(before, promised(now))
    if (news.length > 0) t.diagnostic(`new, and kept once \`npm run interfaces\` has run: ${news.join('; ')}`)
  })

  for (const path of globSync(join(import.meta.dirname, 'released/*.txt')).sort())
    it(`are those of ${basename(path, '.txt')}, and more`, () => {
      const lines = broken(readFileSync(path, 'utf8'), now)
      const isCorrected = (line: string) =>
        Object.keys(CORRECTED).some((name) => line.startsWith(`changed: ${name}: `))
      const isSealed = (line: string) => SEALED.some((name) => line.startsWith(`required now: ${name}.`))
      const faults = lines.filter((line) => !isCorrected(line) && !isSealed(line))
      const advice = 'Programs rely on it: let it work as it did, beside what is new.'
      if (faults.length > 0) assert.fail(`\n${faults.join('\n')}\n${advice}\n`)
    })
})

describe('public properties and methods', () => {
  it('have a description, which an editor shows', () => {
    const internal = internalExports()
    const missing = surveyed.declared.undescribed
      .filter((name) => !internal.has(/^halley (\w+)/.exec(name)?.[1] ?? ''))
      .filter((name) => !UNDESCRIBED.some(([pattern]) => pattern.test(name)))
    if (missing.length > 0) assert.fail(`\n${missing.join('\n')}\nGive each a doc comment.\n`)
  })
})

describe('reference pages', () => {
  const pages = makePages(promised(now), surveyed)
  const sitePages = makeSitePages(surveyed)

  it('cut no type short', () => {
    // Three dots are no omission in a rest parameter, `...args`, or in a command's usage, `[keys...]`.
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

describe('a report breaks an older one', () => {
  const cases: readonly (readonly [what: string, before: string, now: string, breaks: boolean])[] = [
    ['where a line is gone', 'a: x\nb: y', 'a: x', true],
    ['where a type is another', 'f(): number', 'f(): string', true],
    ['where a word is gone', 'a: "x" | "y"', 'a: "x"', true],
    ['where a default changes', 'command c --f default: "x"', 'command c --f default: "y"', true],
    ['where a result may be absent', 'R.a: number', 'R.a?: number', true],
    ['where an argument has to be given', 'f(1)?: number', 'f(1)!: number', true],
    ['where there is another required argument', 'f(): number', 'f(): number\nf(1)!: string', true],
    ['where there is another required option', 'O.a?: x', 'O.a?: x\nO.b!: y', true],
    [
      'not where a method gets a line of its own',
      'O: object\nO.f(): x',
      'O: object\nO.f!: function\nO.f(): x',
      false
    ],
    ['not where something is new', 'a: x', 'a: x\nb: y\nO.c!: z', false],
    ['not where there is one word more', 'a?: "x" | "y"', 'a?: "x" | "w" | "y"', false],
    ['not where an argument may be left out', 'f(1)!: number', 'f(1)?: number', false],
    ['where a result may hold undefined', 'f(): ReadonlyArray<x>', 'f(): ReadonlyArray<x | undefined>', true],
    [
      'not where an argument may hold undefined',
      'f(1)?: ReadonlyArray<x>',
      'f(1)?: ReadonlyArray<x | undefined>',
      false
    ],
    ['not where there is another option', 'O.a!: x', 'O.a!: x\nO.b?: y', false]
  ]
  for (const [what, before, now, breaks] of cases)
    it(what, () => assert.equal(broken(before, now).length > 0, breaks))
})
