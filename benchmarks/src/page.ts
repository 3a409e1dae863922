// Regenerates the measured sections of the manual's pages on performance, their chart and the README's first table of speed, from
// benchmarks/results. A section whose heading belongs to no suite is hand-written, and is left unchanged.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { drawCalls } from './chart.ts'
import { percent } from './figures.ts'
import { BUSY, readResult, type Written } from './results.ts'
import type { CountersResult } from './suites/counters.ts'
import { type PeersResult, SUMMARISED_NODES, summaryOf } from './suites/peers.ts'
import { SUITES } from './suites.ts'

const DOCS = fileURLToPath(new URL('../../docs', import.meta.url))

/** The generated files, by their paths in the manual. A section whose heading is on no page yet is added to the first. */
export const PAGES = ['objects', 'classes', 'clusters', 'applications'].map(
  (name) => `reference/performance-${name}.md`
)
export const CHART = 'images/calls.svg'
export const README = '../README.md'

/** @param docs the folder that the pages and the chart are written to; tests choose another one */
export async function renewPage(docs = DOCS): Promise<void> {
  const pages = PAGES.map((path) => ({ path, sections: sectionsOf(path) }))
  for (const [name, { heading, load }] of Object.entries(SUITES)) {
    const written = heading === undefined ? undefined : readResult(name)
    if (written === undefined) continue
    const title = `## ${heading}`
    const page = pages.find(({ sections }) => sections.has(title)) ?? pages[0]
    page?.sections.set(
      title,
      [title, (await load()).show(written.result), measured(name, written)].join('\n\n')
    )
  }
  for (const { path, sections } of pages)
    writeFileSync(join(docs, path), `${[...sections.values()].join('\n\n')}\n`)
  const { rows } = (readResult('counters') as Written).result as CountersResult
  writeFileSync(join(docs, CHART), drawCalls(rows))
  writeFileSync(join(docs, README), withSummary(readFileSync(join(DOCS, README), 'utf8')))
}

/** Replaces the table of the hash tables, and the name of the suite above it, by the latest result. */
function withSummary(readme: string): string {
  const results = ['peers', 'dht'].flatMap((suite) => {
    const written = readResult<PeersResult>(suite)
    const network = written?.result.networks.find(({ nodes }) => nodes === SUMMARISED_NODES)
    return written && network ? { suite, at: written.at, network } : []
  })
  const [latest] = results.sort((a, b) => b.at.localeCompare(a.at))
  if (latest === undefined) return readme
  const place = /(?<=npm run bench -- )(?:peers|dht)(`[^|]*)(?:\|.*\n)+/
  if (!place.test(readme)) throw new Error('the README has no table after "npm run bench -- peers"')
  return readme.replace(
    place,
    (_, between: string) => `${latest.suite}${between}${summaryOf(latest.network)}`
  )
}

/** The text of each section of a page, by its first line. */
function sectionsOf(path: string): Map<string | undefined, string> {
  const sections = readFileSync(join(DOCS, path), 'utf8').split(/\n+(?=## )/)
  return new Map(sections.map((text) => [text.split('\n', 1)[0], text.trimEnd()]))
}

function measured(name: string, { at, machine }: Written): string {
  const { cores, model, memoryBytes, node, busyBefore = 0 } = machine
  const disturbed = busyBefore > BUSY ? `; other programs used ${percent(busyBefore)} of the cores` : ''
  return `_\`npm run bench -- ${name}\`, ${at.slice(0, 10)}, ${cores} cores (${model}), ${Math.round(memoryBytes / 1e9)} GB, Node ${node}${disturbed}_`
}
