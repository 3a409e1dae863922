// Draws the key space: a circle with the nodes at their positions, and for one key the nodes that
// hold its copies.
//
//            ●
//         ●   \\  ●       ● holds a copy   ○ does not
//            ── ◇        ◇ the key
//        ○          ○    Position 0 is at the top, and the positions grow clockwise.
//           ○    ○

import { element, type SvgElement } from './svg.ts'

/** A node, as the drawing shows it. */
export interface Place {
  readonly id: string
  /** Shown beside the node. */
  readonly name: string
  /** In the key space, from 0 to 1. */
  readonly position: number
  readonly isUp: boolean
  /**
   * Set if the node is up but has a problem, which the text describes. It is then marked "sick".
   */
  readonly ailment?: string
}

export interface KeySpace {
  readonly nodes: readonly Place[]
  /** The key whose copies are shown. */
  readonly key?: {
    readonly name: string
    /**
     * Absent if the key has no place on the circle, as with ring placement. The key is then drawn
     * in the middle.
     */
    readonly position?: number
    /** Ids of the nodes that hold a copy. */
    readonly holders: readonly string[]
  }
  /** The hops of a request, in order. */
  readonly hops?: readonly { readonly from: string; readonly to: string }[]
}

const WIDTH = 500
const HEIGHT = 330
const RADIUS = 125
const LABEL_RADIUS = RADIUS + 22
/** Inside the circle, so that no node covers the key. */
const KEY_RADIUS = 0.7 * RADIUS

/** If there are more nodes than this, only those that hold a copy are labelled. */
const NAMED_NODES = 24

/**
 * The least distance between labels, as a fraction of the circle. It is `wanted`, the width of a
 * name, and shrinks down to `least` if many labels have to fit.
 */
const NAME_GAP = { wanted: 0.07, least: 0.04 }

/** Large enough for a drawing on a phone. */
const FONT = 15

/** CSS variables let the page override these colours. A report uses the fallbacks. */
const COLOURS = {
  text: 'var(--text, #1c2430)',
  line: 'var(--line, #d5dae1)',
  quiet: 'var(--quiet, #5d6b7c)',
  accent: 'var(--accent, #2457c5)',
  warn: 'var(--warn, #7d5000)',
  bad: 'var(--bad, #b3261e)',
  back: 'var(--card, #ffffff)'
}

export function drawKeySpace({ nodes, key, hops = [] }: KeySpace): SvgElement {
  const holders = new Set(key?.holders)
  const at = new Map(nodes.map(({ id, position }) => [id, pointAt(position, RADIUS)]))
  const named = nodes.length <= NAMED_NODES ? nodes : nodes.filter(({ id }) => holders.has(id))
  const spread = spreadLabels(named)
  return element('svg', { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, role: 'img', class: 'key-space' }, [
    element('title', {}, [summaryOf(nodes, key)]),
    element('circle', {
      cx: WIDTH / 2,
      cy: HEIGHT / 2,
      r: RADIUS,
      fill: 'none',
      stroke: COLOURS.line,
      'stroke-width': 2
    }),
    ...(key === undefined ? [] : drawKey(key, at)),
    ...hops.map(({ from, to }, order) => drawHop(at.get(from), at.get(to), order)),
    ...nodes.map((node) => drawNode(node, holders.has(node.id))),
    ...named.map((node, order) => drawName(node, spread[order] as number, holders.has(node.id)))
  ])
}

type Point = readonly [x: number, y: number]

const CENTRE: Point = [WIDTH / 2, HEIGHT / 2]

/**
 * Where a position is on a circle. Position 0 is at the top, and positions grow clockwise up to 1.
 */
export function pointAt(position: number, radius: number, [x, y] = CENTRE): Point {
  const angle = 2 * Math.PI * position
  return [round(x + radius * Math.sin(angle)), round(y - radius * Math.cos(angle))]
}

function summaryOf(nodes: KeySpace['nodes'], key: KeySpace['key']): string {
  const down = nodes.filter(({ isUp }) => !isUp).length
  const sick = nodes.filter((node) => troubleOf(node)?.word === 'sick').length
  const troubles = `${down} of them down${sick === 0 ? '' : ` and ${sick} sick`}`
  const all = `${nodes.length} ${nodes.length === 1 ? 'node' : 'nodes'} in the key space, ${troubles}`
  if (key === undefined) return all
  const names = nodes.filter(({ id }) => key.holders.includes(id)).map(({ name }) => name)
  return `${all}. Copies of ${key.name} are at ${names.join(', ') || 'none of them'}`
}

function drawKey(
  { name, position, holders }: NonNullable<KeySpace['key']>,
  at: ReadonlyMap<string, Point>
) {
  const [x, y] = pointAt(position ?? 0, position === undefined ? 0 : KEY_RADIUS)
  const lines = holders.flatMap((holder) => {
    const [x2, y2] = at.get(holder) ?? []
    const line = { x1: x, y1: y, x2, y2, stroke: COLOURS.accent, 'stroke-width': 1.5 }
    return x2 === undefined ? [] : [element('line', line as SvgElement['attributes'])]
  })
  const side = 6
  const diamond = `M${x} ${y - side}L${x + side} ${y}L${x} ${y + side}L${x - side} ${y}Z`
  return [
    ...lines,
    element('path', { d: diamond, fill: COLOURS.text, stroke: COLOURS.back, 'stroke-width': 2 }, [
      element('title', {}, [name])
    ]),
    element(
      'text',
      {
        x,
        y: y + (y > HEIGHT / 2 ? -13 : 22),
        'text-anchor': 'middle',
        'font-size': FONT,
        fill: COLOURS.text
      },
      [name.length > KEY_CHARACTERS ? `${name.slice(0, KEY_CHARACTERS)}…` : name]
    )
  ]
}

/** The maximum number of characters of the key that are shown. */
const KEY_CHARACTERS = 22

/**
 * A line that bends towards the centre, more so the longer it is. The bend distinguishes lines
 * between neighbours from the circle.
 */
function curve([x, y]: Point, [toX, toY]: Point): string {
  const share = Math.hypot(toX - x, toY - y) / (3 * RADIUS)
  const bend = (from: number, to: number, middle: number) =>
    (from + to) / 2 + share * (middle - (from + to) / 2)
  const [overX, overY] = [bend(x, toX, WIDTH / 2), bend(y, toY, HEIGHT / 2)]
  return `M${round(x)} ${round(y)}Q${round(overX)} ${round(overY)} ${round(toX)} ${round(toY)}`
}

function round(length: number): number {
  return Math.round(10 * length) / 10
}

/**
 * One hop of a request, with a dot that the page's CSS moves along it. `order` delays the dot, so
 * that the hops play in turn.
 */
function drawHop(from: Point | undefined, to: Point | undefined, order: number): SvgElement {
  if (from === undefined || to === undefined) return element('g', {})
  const way = curve(from, to)
  return element('g', { class: 'hop' }, [
    element('path', {
      d: way,
      fill: 'none',
      stroke: COLOURS.accent,
      'stroke-width': 3,
      'stroke-linecap': 'round',
      opacity: 0.35
    }),
    element('circle', {
      r: 5,
      fill: COLOURS.accent,
      class: 'traveller',
      style: `offset-path: path("${way}"); animation-delay: ${order * HOP_MS}ms`
    })
  ])
}

/** Milliseconds that the page shows a hop. */
const HOP_MS = 500

/**
 * How a node that is down or sick is marked, or undefined for a healthy one. The dashes and the
 * word tell the two states apart without the colour.
 */
function troubleOf({ isUp, ailment }: Place) {
  if (!isUp) return { word: 'down', colour: COLOURS.bad, dashes: '3 2.5', reason: 'down' }
  return ailment === undefined
    ? undefined
    : { word: 'sick', colour: COLOURS.warn, dashes: '1.5 1.5', reason: ailment }
}

function drawNode(node: Place, holds: boolean): SvgElement {
  const { id, name, position, isUp } = node
  const trouble = troubleOf(node)
  const [cx, cy] = pointAt(position, RADIUS)
  const colour = trouble?.colour ?? (holds ? COLOURS.accent : COLOURS.quiet)
  return element(
    'circle',
    {
      cx,
      cy,
      r: holds ? 8 : 6,
      fill: isUp && holds ? colour : COLOURS.back,
      stroke: colour,
      'stroke-width': 2.5,
      ...(trouble && { 'stroke-dasharray': trouble.dashes })
    },
    [element('title', {}, [`${name}: ${id}${trouble ? `, ${trouble.reason}` : ''}`])]
  )
}

function drawName(node: Place, position: number, holds: boolean): SvgElement {
  const trouble = troubleOf(node)
  const [x, y] = pointAt(position, LABEL_RADIUS)
  const side = Math.sin(2 * Math.PI * position)
  return element(
    'text',
    {
      x: round(x),
      y: round(y + 5),
      'text-anchor': Math.abs(side) < 0.25 ? 'middle' : side > 0 ? 'start' : 'end',
      'font-size': FONT,
      'font-weight': holds ? 600 : 400,
      fill: trouble?.colour ?? COLOURS.text
    },
    [trouble ? `${node.name} (${trouble.word})` : node.name]
  )
}

/** Positions for the names of the nodes, near their own and apart from each other. */
function spreadLabels(nodes: readonly Place[]): number[] {
  const places = nodes.map(({ position }) => position)
  const order = [...places.keys()].sort((a, b) => (places[a] as number) - (places[b] as number))
  const room = Math.max(NAME_GAP.least, Math.min(NAME_GAP.wanted, 0.5 / nodes.length))
  // Each pass moves neighbours apart by half of their overlap.
  for (let pass = 0; pass < 50; pass++) {
    for (const [rank, index] of order.entries()) {
      const next = order[(rank + 1) % order.length] as number
      const gap =
        (places[next] as number) - (places[index] as number) + (rank === order.length - 1 ? 1 : 0)
      if (next === index || gap >= room) continue
      const missing = (room - gap) / 2
      places[index] = (places[index] as number) - missing
      places[next] = (places[next] as number) + missing
    }
  }
  return places
}
