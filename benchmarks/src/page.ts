// Regenerates all that shows the results in benchmarks/results: the raw tables in
// benchmarks/tables, their excerpts and the chart in the manual's page on performance, and the
// README's table of speed. The prose of that page and of the README is written by hand.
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

const pathOf = (page: string): string => `benchmarks/tables/${page}.md`

/** The generated files, by their paths in the repository. */
export const PAGES = ['objects', 'classes', 'clusters', 'applications'].map(pathOf)
export const MANUAL = 'docs/reference/performance.md'
export const CHART = 'docs/images/calls.svg'
export const README = 'README.md'

/** A table, and the line below it that says what was measured. */
const TABLE = '(?:^\\|.*\\n)+\\n_`npm run bench.*'

/** @param root the folder that the files are written to; tests choose another one */
export async function renewPage(root = ROOT): Promise<void> {
  let manual = readFileSync(join(ROOT, MANUAL), 'utf8')
  const pages = PAGES.map((path) => ({ path, sections: sectionsOf(path) }))
  for (const [name, { heading, load, page: home = 'objects' }] of Object.entries(SUITES)) {
    const written = heading === undefined ? undefined : readResult(name)
    if (written === undefined) continue
    const title = `## ${heading}`
    const page =
      pages.find(({ sections }) => sections.has(title)) ??
      pages.find(({ path }) => path === pathOf(home))
    const shown = (await load()).show(written.result)
    const caption = measured(name, written)
    page?.sections.set(title, [title, shown, caption].join('\n\n'))
    const excerpt = EXCERPTS[name]
    if (excerpt !== undefined)
      manual = withTable(
        manual,
        `<!-- ${name} -->\n\n`,
        `${excerptOf(shown, excerpt)}\n\n${caption}`
      )
  }
  writeFileSync(join(root, MANUAL), manual)
  for (const { path, sections } of pages)
    writeFileSync(join(root, path), `${[...sections.values()].join('\n\n')}\n`)
  const { costs } = (readResult('counters') as Written).result as CountersResult
  writeFileSync(join(root, CHART), drawCalls(costs))
  writeFileSync(join(root, README), withSummary(readFileSync(join(ROOT, README), 'utf8')))
}

/** Replaces the first table that follows `marker` directly. @throws Error if there is none */
function withTable(page: string, marker: string, table: string): string {
  const place = new RegExp(marker + TABLE, 'm')
  if (!place.test(page))
    throw new Error(`no table with "npm run bench" below it follows "${marker}"`)
  return page.replace(place, () => marker + table)
}

function withSummary(readme: string): string {
  const sources = readSources()
  const machines = [...new Set(Object.values(sources).map(machineOf))].join('; ')
  const caption = `_\`npm run bench -- round-trips dht unseen counters storm=values5,etcd5\`: ${machines}_`
  return withTable(readme, '', `${summaryOf(sources)}\n\n${caption}`)
}

/** The text of each section of a page, by its first line. */
function sectionsOf(path: string): Map<string | undefined, string> {
  const sections = readFileSync(join(ROOT, path), 'utf8').split(/\n+(?=## )/)
  return new Map(sections.map((text) => [text.split('\n', 1)[0], text.trimEnd()]))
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
