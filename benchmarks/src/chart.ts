// Draws the chart at the top of the page on performance: the calls a second of an ordered class,
// beside workerd and etcd.
import { element, type SvgElement, svgText } from '@halley/drawing'
import { CASES, type Case } from './counters/loads.ts'
import { count } from './figures.ts'
import type { Cost } from './suites/counters.ts'

const TITLE = 'Durable changes a second (more is better)'

/** Each pair of bars is a row of the table "A busy object". */
const PANELS = [
  { title: 'One node, beside workerd', peer: 'workerd', cases: ['lone', 'one', 'many'] },
  { title: 'Three replicas, beside etcd', peer: 'etcd', cases: ['lone3', 'one3', 'many3'] }
] as const

const COLOURS = { halley: '#1f6feb', peer: '#a8b1bb', text: '#1f2328', background: '#ffffff' }
const [WIDTH, MARGIN, BARS_LEFT, LONGEST_BAR] = [760, 20, 215, 420]
const [TITLE_HEIGHT, BAR_HEIGHT, PAIR_HEIGHT] = [40, 18, 52]
const PANEL_HEIGHT = TITLE_HEIGHT + PANELS[0].cases.length * PAIR_HEIGHT

/** The chart as SVG. All bars have one scale, which begins at zero. */
export function drawCalls(costs: readonly Cost[]): string {
  const panels = PANELS.map(({ title, peer, cases }) => ({
    title,
    pairs: cases.map((name) => pairOf(name, peer, costs))
  }))
  const highest = Math.max(
    ...panels.flatMap(({ pairs }) => pairs.flatMap(({ bars }) => bars.map(({ rate }) => rate)))
  )

  const drawn = panels.flatMap(({ title, pairs }, panel) => {
    const top = TITLE_HEIGHT + panel * PANEL_HEIGHT
    const drawnPairs = pairs.flatMap(({ load, bars }, row) => {
      const pairTop = top + TITLE_HEIGHT + row * PAIR_HEIGHT
      const drawnBars = bars.flatMap(({ label, fill, rate }, system) => {
        const [y, width] = [
          pairTop + system * (BAR_HEIGHT + 2),
          Math.round((LONGEST_BAR * rate) / highest)
        ]
        return [
          element('rect', { x: BARS_LEFT, y, width, height: BAR_HEIGHT, fill }),
          text(BARS_LEFT + width + 6, y + 14, label)
        ]
      })
      return [text(MARGIN, pairTop + BAR_HEIGHT + 6, load), ...drawnBars]
    })
    return [text(MARGIN, top + 26, title, { 'font-weight': 'bold' }), ...drawnPairs]
  })

  const height = TITLE_HEIGHT + panels.length * PANEL_HEIGHT + 6
  const font = { 'font-family': 'system-ui, sans-serif', 'font-size': 13, fill: COLOURS.text }
  return `${svgText(
    element('svg', { width: WIDTH, height, viewBox: `0 0 ${WIDTH} ${height}`, ...font }, [
      element('title', {}, [TITLE]),
      // Its own background keeps the text readable on a dark page.
      element('rect', { width: WIDTH, height, rx: 6, fill: COLOURS.background }),
      text(MARGIN, 30, TITLE, { 'font-size': 16, 'font-weight': 'bold' }),
      ...drawn
    ])
  )}\n`
}

function pairOf(name: string, peerName: string, costs: readonly Cost[]) {
  const { halley, peer } = costs.find((cost) => cost.name === name) ?? {}
  if (halley === undefined || peer === undefined)
    throw new Error(`The results have no row ${name}.`)
  const { load, peer: peerLoad } = CASES[name] as Case
  const counted = (number: number, noun: string) =>
    `${count(number)} ${noun}${number === 1 ? '' : 's'}`
  const caveat = peerLoad?.counters === load.counters ? '' : ', with one object'
  return {
    load: `${counted(load.counters, 'object')}, ${counted(load.clients, 'client')}`,
    bars: [
      { label: `Halley ${count(halley.perSecond)}`, fill: COLOURS.halley, rate: halley.perSecond },
      {
        label: `${peerName} ${count(peer.perSecond)}${caveat}`,
        fill: COLOURS.peer,
        rate: peer.perSecond
      }
    ]
  }
}

function text(
  x: number,
  y: number,
  content: string,
  style: SvgElement['attributes'] = {}
): SvgElement {
  return element('text', { x, y, ...style }, [content])
}
