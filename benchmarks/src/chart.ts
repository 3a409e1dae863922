// Draws the chart at the top of the page on performance: the calls a second of an ordered class, beside workerd and etcd.
import { element, type SvgElement, svgText } from '@halley/drawing'
import { count } from './figures.ts'
import { COLUMNS, type Row } from './suites/counters.ts'

const TITLE = 'Durable changes a second (more is better)'

const PANELS = [
  { title: 'One node, beside workerd', nodes: 1, peer: 'workerd' },
  { title: 'Three replicas, beside etcd', nodes: 3, peer: 'etcd' }
] as const

const COLOURS = { halley: '#1f6feb', peer: '#a8b1bb', text: '#1f2328', background: '#ffffff' }
const [WIDTH, MARGIN, BARS_LEFT, LONGEST_BAR] = [760, 20, 215, 420]
const [TITLE_HEIGHT, BAR_HEIGHT, PAIR_HEIGHT] = [40, 18, 52]
const PANEL_HEIGHT = TITLE_HEIGHT + COLUMNS.length * PAIR_HEIGHT

/** The chart as SVG. All bars have one scale, which begins at zero. */
export function drawCalls(rows: readonly Row[]): string {
  const ratesOf = (system: Row['system'], nodes: number): readonly number[] => {
    const row = rows.find((one) => one.system === system && one.nodes === nodes && one.rttMs === 0)
    if (row === undefined) throw new Error(`The results have no row for ${system} with ${nodes} nodes.`)
    return row.perSecond
  }
  const measured = PANELS.filter(({ peer }) => rows.some(({ system }) => system === peer))
  const panels = measured.map(({ title, nodes, peer }) => ({
    title,
    systems: [
      { name: 'Halley', fill: COLOURS.halley, rates: ratesOf('ordered', nodes) },
      { name: peer, fill: COLOURS.peer, rates: ratesOf(peer, nodes) }
    ]
  }))
  const highest = Math.max(...panels.flatMap(({ systems }) => systems.flatMap(({ rates }) => rates)))

  const drawn = panels.flatMap(({ title, systems }, panel) => {
    const top = TITLE_HEIGHT + panel * PANEL_HEIGHT
    const pairs = COLUMNS.flatMap((load, column) => {
      const pairTop = top + TITLE_HEIGHT + column * PAIR_HEIGHT
      const bars = systems.flatMap(({ name, fill, rates }, system) => {
        const rate = rates[column] as number
        const [y, width] = [pairTop + system * (BAR_HEIGHT + 2), Math.round((LONGEST_BAR * rate) / highest)]
        return [
          element('rect', { x: BARS_LEFT, y, width, height: BAR_HEIGHT, fill }),
          text(BARS_LEFT + width + 6, y + 14, `${name} ${count(rate)}`)
        ]
      })
      return [text(MARGIN, pairTop + BAR_HEIGHT + 6, load), ...bars]
    })
    return [text(MARGIN, top + 26, title, { 'font-weight': 'bold' }), ...pairs]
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

function text(x: number, y: number, content: string, style: SvgElement['attributes'] = {}): SvgElement {
  return element('text', { x, y, ...style }, [content])
}
