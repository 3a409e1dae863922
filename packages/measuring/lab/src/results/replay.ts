// Animated diagrams of single lookups for an experiment's report (report.ts): the key space as a
// circle, and the requests that cross it.
//
// The key is at the top. A circle drawn to scale would show nothing, because a lookup quickly
// halves its distance ten times. So the scale is logarithmic. Distance is the protocol's own:
// clockwise for Chord, and otherwise XOR, which also orders Pastry's prefixes.
import { element, escaped, pointAt, svgText } from '@halley/drawing'
import type { Settings } from '../experiment/settings.ts'
import type { LookupRow, NodeRow, StepRow } from '../rows.ts'

/** A lookup with its requests. */
export interface TracedLookup extends Pick<LookupRow, 'key' | 'at' | 'ms' | 'ok'> {
  readonly title: string
  /** The position of the asking node. */
  readonly from: string
  readonly steps: readonly StepRow[]
}

/** What the report animates of one run. */
export interface Scene {
  /** Positions of some nodes. */
  readonly nodes: readonly string[]
  readonly lookups: readonly TracedLookup[]
}

/** The lookups shown are chosen from this many at the start of a run. */
const SAMPLED_LOOKUPS = 200
const MAX_STEPS = 100
const MAX_NODES = 250

/** Records the first lookups of a run, and chooses some to draw. */
export class LookupSampler {
  readonly #steps = new Map<number, StepRow[]>()
  readonly #rows: LookupRow[] = []
  readonly #ids: string[] = []

  /** Whether later lookups are of no interest. */
  get isOver(): boolean {
    return this.#rows.length >= SAMPLED_LOOKUPS
  }

  step(step: StepRow): void {
    const own = this.#steps.get(step.lookup)
    if (own === undefined) this.#steps.set(step.lookup, [step])
    else if (own.length < MAX_STEPS) own.push(step)
  }

  lookup(row: LookupRow): void {
    if (!this.isOver) this.#rows.push(row)
  }

  node({ node, id }: NodeRow): void {
    this.#ids[node] = id
  }

  scene(): Scene {
    const traced = this.#rows
      .filter(({ lookup, from }) => this.#steps.has(lookup) && this.#ids[from] !== undefined)
      .sort((one, other) => one.ms - other.ms)
    const succeeded = traced.filter(({ ok }) => ok)
    const chosen = [
      ['an ordinary one', succeeded[Math.floor(succeeded.length / 2)]],
      ['a slow one', succeeded.at(-1)],
      ['one that failed', traced.find(({ ok }) => !ok)]
    ] as const
    const ids = Object.values(this.#ids)
    const stride = Math.ceil(ids.length / MAX_NODES)
    return {
      nodes: ids.filter((_, at) => at % stride === 0),
      lookups: chosen.flatMap(([title, row]) => {
        if (row === undefined) return []
        const { key, at, ms, ok, from, lookup } = row
        return [
          {
            title,
            key,
            at,
            ms,
            ok,
            from: this.#ids[from] ?? '',
            steps: this.#steps.get(lookup) ?? []
          }
        ]
      })
    }
  }
}

const SIZE = 320
const RADIUS = 135
const CENTRE = [SIZE / 2, 170] as const
const ANSWERED = { stroke: '#0072b2' }
const SILENT = { stroke: '#d55e00' }

export function drawLookup(
  variant: string,
  traced: TracedLookup,
  nodes: readonly string[],
  settings: Settings
): string {
  const { key, at, ms, steps, ok, title } = traced
  const place = placer(key, settings)
  const last = Math.max(ms, ...steps.map((step) => step.at - at))
  const isRecursive = settings.overlay.routing === 'recursive'
  let from = place(traced.from)
  const requests = steps.map((step) => {
    const to = place(step.id)
    const ended = step.at - at
    const began = Math.max(0, ended - (step.ms ?? timeoutOf(settings)))
    const colour = { ...(step.ms === undefined ? SILENT : ANSWERED), fill: 'none' }
    const line = element('path', {
      ...colour,
      pathLength: 1,
      d: `M${from.join(' ')}L${to.join(' ')}`
    })
    const end = element('circle', { ...colour, r: 3, cx: to[0], cy: to[1] })
    if (isRecursive && step.ms !== undefined) from = to
    const times = { 'data-from': Math.round(began), 'data-to': Math.round(ended) }
    return element('g', { ...times, 'stroke-width': 1.5 }, [line, end])
  })
  const dots = nodes.map((id) => `M${place(id).join(' ')}h0`).join('')
  const [startX, startY] = place(traced.from)
  const [x, y] = CENTRE
  const about = `${variant}: ${title}, ${ok ? '' : 'given up after '}${Math.round(ms).toLocaleString('en-US')} ms`
  const frame = { viewBox: `0 0 ${SIZE} ${SIZE}`, role: 'img', 'font-size': 12, fill: '#222222' }
  const drawing = element('svg', frame, [
    element('title', {}, [about]),
    element('circle', { class: 'grid', stroke: '#dddddd', fill: 'none', r: RADIUS, cx: x, cy: y }),
    element('path', {
      class: 'node',
      stroke: '#888888',
      'stroke-width': 4,
      'stroke-linecap': 'round',
      d: dots
    }),
    ...requests,
    element('circle', { fill: '#009e73', r: 5, cx: startX, cy: startY }),
    element('text', { x, y: y - RADIUS - 8, 'text-anchor': 'middle' }, ['key'])
  ])
  const end = Math.ceil(last)
  return [
    `<figure class="replay"><figcaption>${escaped(about)}</figcaption>`,
    svgText(drawing),
    `<div hidden><button type="button" aria-label="Play or pause">▶</button>`,
    `<input type="range" min="0" max="${end}" value="${end}" aria-label="Time"> <output></output></div></figure>`
  ].join('\n')
}

/** The duration to draw for an unanswered request, because its send time is not recorded. */
function timeoutOf({ overlay }: Settings): number {
  return 'ms' in overlay.timeout ? overlay.timeout.ms : 0
}

function placer(
  key: string,
  { nodes, overlay }: Settings
): (id: string) => readonly [x: number, y: number] {
  const isCircle = overlay.protocol === 'chord'
  const target = position(key)
  // A lookup halves its distance about log2(nodes) times. The scale has room for two more, for
  // nodes that are unusually near.
  const halvings = Math.log2(nodes) + 2
  return (id) => {
    const own = position(id)
    const distance = isCircle ? (target - own + SPACE) % SPACE : (own ^ target) >>> 0
    // 0 at the key, and 1 at the largest distance. `turn` is the angle, as a share of the full
    // circle.
    const depth = distance === 0 ? 0 : Math.max(0, 1 + Math.log2(distance / SPACE) / halvings)
    // In Chord, the nodes fill the whole circle, so that lookups run clockwise to the key.
    // Otherwise the ids above the key are on one half, and those below it on the other.
    const turn = isCircle ? -depth : own > target ? depth / 2 : -depth / 2
    return pointAt(turn, RADIUS, CENTRE)
  }
}

const SPACE = 2 ** 32

/** The first 32 bits tell the nodes apart. */
function position(id: string): number {
  return Number.parseInt(id.slice(0, 8).padEnd(8, '0'), 16)
}

/**
 * The animation script. A line grows during the first half of its request, and waits for the answer
 * in the second. Without the script, the diagrams show completed lookups.
 */
export const PLAYER = `
for (const figure of document.querySelectorAll('.replay')) {
  const [button, time, shown, controls] = ['button', 'input', 'output', 'div'].map((name) => figure.querySelector(name))
  const requests = [...figure.querySelectorAll('[data-from]')]
  let frame = 0
  const draw = () => {
    for (const { style, dataset, firstElementChild: line } of requests) {
      const part = (time.value - dataset.from) / Math.max(1, dataset.to - dataset.from)
      line.style.strokeDasharray = Math.min(1, 2 * Math.max(0, part)) + ' 2'
      style.opacity = part <= 0 ? 0 : part < 1 ? 0.5 : 1
    }
    shown.value = Math.round(time.value) + ' ms'
  }
  const pause = () => {
    cancelAnimationFrame(frame)
    frame = 0
    button.textContent = '▶'
  }
  button.onclick = () => {
    if (frame !== 0) return pause()
    if (Number(time.value) >= Number(time.max)) time.value = 0
    const began = performance.now() - (time.value / time.max) * 8000
    button.textContent = '❚❚'
    const go = (now) => {
      time.value = ((now - began) / 8000) * time.max
      draw()
      if (Number(time.value) < Number(time.max)) frame = requestAnimationFrame(go)
      else pause()
    }
    frame = requestAnimationFrame(go)
  }
  time.oninput = () => {
    pause()
    draw()
  }
  controls.hidden = false
  draw()
}
`
