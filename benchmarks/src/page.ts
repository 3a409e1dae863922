// Regenerates the measured sections of the manual's pages on performance, their chart and the README's table of speed, from
// benchmarks/results. A section whose heading belongs to no suite is hand-written, and is left unchanged.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { drawCalls } from './chart.ts'
import { percent } from './figures.ts'
import { BUSY, readResult, type Written } from './results.ts'
import type { CountersResult } from './suites/counters.ts'
import type { PeersResult } from './suites/peers.ts'
import type { RoundTripsResult } from './suites/round-trips.ts'
import type { StormResult } from './suites/storm.ts'
import type { UnseenResult } from './suites/unseen.ts'
import { SUITES } from './suites.ts'
import { summaryOf } from './summary.ts'

const DOCS = fileURLToPath(new URL('../../docs', import.meta.url))

const pathOf = (page: string): string => `reference/performance-${page}.md`

/** The generated files, by their paths in the manual. */
export const PAGES = ['objects', 'classes', 'clusters', 'applications'].map(pathOf)
export const CHART = 'images/calls.svg'
export const README = '../README.md'

/** @param docs the folder that the pages and the chart are written to; tests choose another one */
export async function renewPage(docs = DOCS): Promise<void> {
  const pages = PAGES.map((path) => ({ path, sections: sectionsOf(path) }))
  for (const [name, { heading, load, page: home = 'objects' }] of Object.entries(SUITES)) {
    const written = heading === undefined ? undefined : readResult(name)
    if (written === undefined) continue
    const title = `## ${heading}`
    const page =
      pages.find(({ sections }) => sections.has(title)) ?? pages.find(({ path }) => path === pathOf(home))
    page?.sections.set(
      title,
      [title, (await load()).show(written.result), measured(name, written)].join('\n\n')
    )
  }
  for (const { path, sections } of pages)
    writeFileSync(join(docs, path), `${[...sections.values()].join('\n\n')}\n`)
  const { costs } = (readResult('counters') as Written).result as CountersResult
  writeFileSync(join(docs, CHART), drawCalls(costs))
  writeFileSync(join(docs, README), withSummary(readFileSync(join(DOCS, README), 'utf8')))
}

/** Replaces the table of speed, and the line below it that says what was measured. */
function withSummary(readme: string): string {
  const known = readResult<PeersResult>('dht')!
  const unseen = readResult<UnseenResult>('unseen')
  const trips = readResult<RoundTripsResult>('round-trips')
  const storm = readResult<StormResult>('storm')
  const results = [trips, known, unseen, storm].filter((written) => written !== undefined)
  const versions = [...new Set(results.map(({ version }) => version))].sort().join(' and ')
  const machines = [...new Set(results.map(machineOf))].join('; ')
  const caption = `_\`npm run bench -- round-trips dht unseen storm=values5,etcd5\`: Halley ${versions}, ${machines}_`
  const summary = summaryOf(
    known.result.networks[0]!,
    unseen?.result,
    trips?.result.columns,
    storm?.result.rows
  )
  const place = /(?:^\|.*\n)+\n_`npm run bench .*/m
  if (!place.test(readme)) throw new Error('the README has no table with "npm run bench" below it')
  return readme.replace(place, () => `${summary}\n\n${caption}`)
}

/** The text of each section of a page, by its first line. */
function sectionsOf(path: string): Map<string | undefined, string> {
  const sections = readFileSync(join(DOCS, path), 'utf8').split(/\n+(?=## )/)
  return new Map(sections.map((text) => [text.split('\n', 1)[0], text.trimEnd()]))
}

function measured(name: string, written: Written): string {
  const { memoryBytes, node } = written.machine
  const suite = written.input === undefined || SUITES[name]?.isMerged ? name : `${name}=${written.input}`
  return `_\`npm run bench -- ${suite}\`: Halley ${written.version}, ${machineOf(written)}, ${Math.round(memoryBytes / 1e9)} GB, Node ${node}_`
}

function machineOf({ machine: { cores, model, busyBefore = 0 } }: Written): string {
  const disturbed = busyBefore > BUSY ? `, of which other programs used ${percent(busyBefore)}` : ''
  return `${cores} cores (${model})${disturbed}`
}
