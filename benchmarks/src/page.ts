// Regenerates all that shows the results in benchmarks/results: the tables and the chart of the
// manual's page on performance, the other suites' pages in benchmarks/tables, and the README's
// table of speed. A result that is deleted disappears from benchmarks/tables. The prose of the
// manual and of the README is written by hand.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { drawCalls } from './chart.ts'
import { EXCERPTS, excerptOf } from './excerpts.ts'
import { percent } from './figures.ts'
import { BUSY, readResult, type Written } from './results.ts'
import type { CountersResult } from './suites/counters.ts'
import { SUITES } from './suites.ts'
import { readSources, summaryOf } from './summary.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))

const TITLES = {
  objects: 'always-writable objects',
  classes: 'classes',
  clusters: 'clusters',
  applications: 'the tracker and the servers'
}
const INTRODUCTION =
  '`npm run bench` writes these tables from `benchmarks/results`. [Performance](../../docs/reference/performance.md) has the main figures, and says how to read them.'

const pathOf = (page: string): string => `benchmarks/tables/${page}.md`

/** The generated files, by their paths in the repository. */
export const PAGES = Object.keys(TITLES).map(pathOf)
export const MANUAL = 'docs/reference/performance.md'
export const CHART = 'docs/images/calls.svg'
export const README = 'README.md'

/** One or more tables, and the line below them that says what was measured. */
const TABLES = '(?:(?:^\\|.*\\n)+\\n)+_`npm run bench.*'

/** @param root the folder that the files are written to; tests choose another one */
export async function renewPage(root = ROOT): Promise<void> {
  writeFileSync(join(root, MANUAL), await withExcerpts(readFileSync(join(ROOT, MANUAL), 'utf8')))
  for (const [page, title] of Object.entries(TITLES)) {
    const parts = [`# Raw tables: ${title}`, INTRODUCTION, ...(await sectionsOf(page))]
    writeFileSync(join(root, pathOf(page)), `${parts.join('\n\n')}\n`)
  }
  const { costs } = (readResult('counters') as Written).result as CountersResult
  writeFileSync(join(root, CHART), drawCalls(costs))
  writeFileSync(join(root, README), withSummary(readFileSync(join(ROOT, README), 'utf8')))
}

async function withExcerpts(manual: string): Promise<string> {
  let page = manual
  for (const [name, excerpts] of Object.entries(EXCERPTS)) {
    const written = readResult(name) as Written
    const shown = (await SUITES[name]!.load()).show(written.result)
    const tables = excerpts.map((excerpt) => excerptOf(shown, excerpt))
    page = withTables(page, `<!-- ${name} -->\n\n`, [...tables, measured(name, written)])
  }
  return page
}

/** The sections of a page in benchmarks/tables: one for each of its suites with a saved result. */
async function sectionsOf(page: string): Promise<string[]> {
  const sections = []
  for (const [name, { section, load }] of Object.entries(SUITES)) {
    if (section?.page !== page) continue
    const written = readResult(name)
    if (written === undefined) continue
    const shown = (await load()).show(written.result)
    sections.push([`## ${section.heading}`, shown, measured(name, written)].join('\n\n'))
  }
  return sections
}

/** Replaces the first tables that follow `marker` directly. @throws Error if there are none */
function withTables(page: string, marker: string, blocks: readonly string[]): string {
  const place = new RegExp(marker + TABLES, 'm')
  if (!place.test(page))
    throw new Error(`no table with "npm run bench" below it follows "${marker}"`)
  return page.replace(place, () => marker + blocks.join('\n\n'))
}

function withSummary(readme: string): string {
  const sources = readSources()
  const machines = [...new Set(Object.values(sources).map(machineOf))].join('; ')
  const caption = `_\`npm run bench -- round-trips dht unseen counters storm=values5,etcd5\`: ${machines}_`
  return withTables(readme, '', [summaryOf(sources), caption])
}

function measured(name: string, written: Written): string {
  const { memoryBytes, node } = written.machine
  const suite =
    written.input === undefined || SUITES[name]?.isMerged ? name : `${name}=${written.input}`
  return `_\`npm run bench -- ${suite}\`: ${written.at.slice(0, 10)}, ${machineOf(written)}, ${Math.round(memoryBytes / 1e9)} GB, Node ${node}_`
}

function machineOf({ machine: { cores, model, busyBefore } }: Written): string {
  const disturbed = busyBefore > BUSY ? `, of which other programs used ${percent(busyBefore)}` : ''
  return `${cores} cores (${model})${disturbed}`
}
