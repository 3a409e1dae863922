// Writes an experiment's report.html: one self-contained HTML page that works offline, in light and
// dark mode, and in print. The plots need no script.
import { element, escaped, svgText } from '@halley/drawing'
import { originOf } from '../experiment/expectations.ts'
import { meansOf } from './figures.ts'
import { flatSettings } from './manifest.ts'
import { shown, shownDifference } from './metrics.ts'
import { draw, type Figure } from './plot.ts'
import { drawLookup, PLAYER } from './replay.ts'
import { mean, significant } from './statistics.ts'
import {
  columnsOf,
  differenceOf,
  estimateOf,
  type Study,
  seedsAdvice,
  type Variant,
  verdictsOf
} from './summary.ts'
import { notesOf, warningsOf } from './warnings.ts'

export function reportOf(
  study: Study,
  figures: readonly Figure[],
  sections: readonly string[] = []
): string {
  const { experiment, variants } = study
  const columns = columnsOf(study)
  return [
    ...head(experiment.title),
    experiment.about === undefined ? '' : `<p>${escaped(experiment.about)}</p>`,
    `<p>${escaped(origin(study))}</p>`,
    section(
      'Warnings',
      warningsOf(study)
        .map(({ text }) => `<p class="missed">${escaped(text)}</p>`)
        .join('\n')
    ),
    section('Data', (study.data ?? []).map((text) => `<p>${escaped(text)}</p>`).join('\n')),
    section(
      'Compared with a simulation',
      notesOf(study)
        .map((text) => `<p>${escaped(text)}</p>`)
        .join('\n')
    ),
    expectations(study),
    ...sections,
    section(
      'Results',
      results(variants, columns),
      `${meansOf(variants)} summary.csv has all metrics of each run.`
    ),
    ...gallery(figures),
    differences(variants, columns),
    section(
      'Latency in ms',
      percentiles(variants),
      'Percentiles of the successful lookups, averaged over the seeds.'
    ),
    replays(variants),
    `<details><summary>All settings</summary>${settings(variants)}</details>\n</html>\n`
  ]
    .filter((part) => part !== '')
    .join('\n')
}

export function head(title: string): string[] {
  return [
    `<!doctype html>\n<html lang="en">\n<meta charset="utf-8">`,
    `<meta name="viewport" content="width=device-width, initial-scale=1">`,
    `<title>${escaped(title)}</title>\n<style>${STYLE}</style>`,
    `<h1>${escaped(title)}</h1>`
  ]
}

export function gallery(figures: readonly Figure[]): string[] {
  return [
    `<h2>Figures</h2>\n<div class="figures">`,
    ...figures.map(
      (figure) =>
        `<figure><figcaption><b>${escaped(figure.title)}</b> ${escaped(figure.note)}</figcaption>${draw(figure)}</figure>`
    ),
    '</div>'
  ]
}

function origin({ experiment, on, version, variants }: Study): string {
  const seeds = new Set(experiment.runs.map(({ seed }) => seed)).size
  const source = experiment.source === undefined ? '' : `Published in: ${experiment.source}. `
  const place = {
    sim: 'Simulated',
    local: 'Measured with real processes on one machine',
    network: 'Measured in a running network'
  }[on]
  const count = (number: number, one: string) => `${number} ${one}${number === 1 ? '' : 's'}`
  return `${source}${place} by Halley ${version}: ${count(variants.length, 'variant')}, each with ${count(seeds, 'seed')}.`
}

function expectations(study: Study): string {
  const rows = verdictsOf(study).map((verdict) => {
    const { expectation, variant, found, outcome } = verdict
    const cells = [
      expectation.metric,
      variant,
      `${expectation.text}${expectation.isPublished ? ` (${originOf(expectation)})` : ''}`,
      found === undefined ? 'not measured' : shown(expectation.metric, found.mean, found.within)
    ]
    const advice = seedsAdvice(verdict)
    return [
      ...cells,
      {
        html:
          marked('b', `${SIGNS[outcome]} ${outcome}`, outcome).html +
          escaped(advice && `: ${advice}`)
      }
    ]
  })
  if (rows.length === 0) return ''
  const known = study.experiment.expect.flatMap(({ metric, missed }) =>
    missed ? `Known miss of ${metric}: ${missed}` : []
  )
  return section(
    'Expected',
    table(['metric', 'variant', 'expected', 'found', ''], rows),
    [...new Set(known)].join(' ')
  )
}

const SIGNS = { met: '✓', missed: '✗', undecided: '?' }

function results(variants: readonly Variant[], columns: readonly string[]): string {
  return table(
    ['variant', ...columns],
    variants.map((variant) => [
      variant.name,
      ...columns.map((metric) => {
        const found = estimateOf(variant, metric)
        return found === undefined ? '–' : shown(metric, found.mean, found.within)
      })
    ])
  )
}

/** Compares each variant with the first one, pairing runs with the same seed. */
function differences([first, ...others]: readonly Variant[], columns: readonly string[]): string {
  if (first === undefined || others.length === 0 || first.results.length < 2) return ''
  const cells = others.map((variant) =>
    columns.map((metric) => differenceOf(variant.results, first.results, metric))
  )
  const beyond = significant(cells.flat().filter((one) => one !== undefined))
  const rows = others.map(({ name }, row) => [
    name,
    ...columns.map((metric, column) => {
      const found = cells[row]?.[column]
      if (found === undefined) return '–'
      const text = shownDifference(metric, found)
      return beyond.has(found) ? marked('b', text) : marked('span', text, 'chance')
    })
  ])
  return section(
    `Differences from ${first.name}`,
    table(['variant', ...columns], rows),
    'Runs with the same seed are compared. Bold: more than chance, at 5 % for the whole table (Holm).'
  )
}

/**
 * The animations of lookups (replay.ts). A single variant shows an ordinary, a slow and a failed
 * lookup. Several variants show only the ordinary and the failed one.
 */
function replays(variants: readonly Variant[]): string {
  const shown = variants.slice(0, MAX_REPLAYED).flatMap(({ name, settings, results }) => {
    const { nodes = [], lookups = [] } = results[0]?.scene ?? {}
    return lookups
      .filter((told, at) => variants.length === 1 || at === 0 || !told.ok)
      .map((told) => drawLookup(name, told, nodes, settings))
  })
  if (shown.length === 0) return ''
  const content = `<div class="replays">${shown.join('\n')}</div>\n<script>${PLAYER}</script>`
  return section('Lookups in the key space', content, REPLAY_NOTE)
}

const MAX_REPLAYED = 4
const REPLAY_NOTE =
  'The ring is the key space, with the key at the top: each halving of the distance takes the same part of it. Grey: some of the nodes. ' +
  'Green: the node that asks. Blue: requests with an answer. Orange: those without.'

const PERCENTILES = [5, 25, 50, 75, 90, 95, 99]

function percentiles(variants: readonly Variant[]): string {
  const rows = variants.flatMap(({ name, results }) => {
    const curves = results.map(({ curves }) => curves.latency).filter(({ length }) => length > 0)
    if (curves.length === 0) return []
    const at = (share: number) =>
      mean(curves.map((curve) => curve[Math.round(share * (curve.length - 1))] as number))
    return [[name, ...PERCENTILES.map((one) => shown('latency', at(one / 100)).replace(' ms', ''))]]
  })
  return rows.length === 0 ? '' : table(['variant', ...PERCENTILES.map((one) => `p${one}`)], rows)
}

/** A setting that all variants share takes one row. The others are listed by variant. */
function settings(variants: readonly Variant[]): string {
  const all = variants.map((variant) => flatSettings(variant.settings))
  const paths = [...new Set(all.flatMap((one) => [...one.keys()]))]
  const rows = paths.flatMap((path) => {
    const values = all.map((one) => one.get(path) ?? '–')
    if (values.every((value) => value === values[0])) return [[path, 'all', values[0] ?? '']]
    return variants.map(({ name }, at) => [path, name, values[at] ?? ''])
  })
  return `${table(['field', 'variant', 'value'], rows)}<p>Times are in milliseconds, shares from 0 to 1.</p>`
}

export function section(title: string, content: string, note = ''): string {
  if (content === '') return ''
  return `<h2>${escaped(title)}</h2>\n${content}${note && `<p class="note">${escaped(note)}</p>`}`
}

/** Text, which the table escapes, or markup that is escaped already. */
type Cell = string | { readonly html: string }

/** A cell with its text in an element. */
export function marked(
  tag: 'b' | 'span',
  text: string,
  className?: string
): { readonly html: string } {
  return {
    html: svgText(element(tag, className === undefined ? {} : { class: className }, [text]))
  }
}

export function table(names: readonly string[], rows: readonly (readonly Cell[])[]): string {
  const htmlOf = (cell: Cell) => (typeof cell === 'string' ? escaped(cell) : cell.html)
  const line = (cells: readonly Cell[], tag: string) =>
    `<tr>${cells.map((cell) => `<${tag}>${htmlOf(cell)}</${tag}>`).join('')}</tr>`
  const body = rows.map((row) => line(row, 'td')).join('\n')
  return `<div class="wide"><table><thead>${line(names, 'th')}</thead>\n<tbody>${body}</tbody></table></div>`
}

const STYLE = `
  :root { color-scheme: light dark; --ink: #222; --quiet: #666; --line: #ddd; --good: #00704f; --bad: #b3261e }
  body { font: 15px/1.45 system-ui, 'Segoe UI', Helvetica, Arial, sans-serif; color: var(--ink); max-width: 1400px; margin: 2em auto; padding: 0 1em }
  h1 { font-size: 1.6em; line-height: 1.2; overflow-wrap: anywhere } h2 { font-size: 1.2em; margin: 1.6em 0 0.5em }
  p { max-width: 70em } .note, .chance { color: var(--quiet) } .note { font-size: 0.9em; margin: 0.4em 0 }
  .met { color: var(--good) } .missed { color: var(--bad) }
  .wide { overflow-x: auto } .long { white-space: normal; overflow-wrap: anywhere }
  table { border-collapse: collapse; font-variant-numeric: tabular-nums }
  th, td { text-align: right; padding: 0.25em 0.8em; border-bottom: 1px solid var(--line); white-space: nowrap }
  th:first-child, td:first-child { text-align: left; padding-left: 0 }
  .figures { display: grid; grid-template-columns: repeat(auto-fill, minmax(min(26em, 100%), 1fr)); gap: 1.5em 2em }
  figure { margin: 0; break-inside: avoid } figcaption { font-size: 0.9em; margin-bottom: 0.4em }
  figure svg { width: 100%; height: auto }
  .replays { display: grid; grid-template-columns: repeat(auto-fill, minmax(18em, 1fr)); gap: 1.5em 2em }
  .replay div { display: flex; gap: 0.6em; align-items: center } .replay div[hidden] { display: none }
  .replay input { flex: 1; min-width: 0 } .replay button { width: 3em } .replay output { min-width: 5em }
  details { margin-top: 2em }
  @media screen and (prefers-color-scheme: dark) {
    :root { --ink: #ddd; --quiet: #999; --line: #444; --good: #35cfa3; --bad: #ff8a80 }
    svg { fill: #ddd } .axis { stroke: #ddd } .grid { stroke: #444 }
    .figures svg { filter: invert(0.93) hue-rotate(180deg); fill: #000 }
  }
  @media print {
    .replay div { display: none }
    body { font-size: 10px; margin: 0 } .wide { overflow: visible; font-size: 0.85em } td, th { padding: 0.2em 0.4em }
    .figures { grid-template-columns: 1fr 1fr } tr { break-inside: avoid }
  }
`
