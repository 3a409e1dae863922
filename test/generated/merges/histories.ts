// Draws histories from a seed (model/terms.ts defines the terms). Simulating a network costs more
// than its objects do, so the histories of one seed share a network and its partitions.
import { createPrng, type Prng } from '@halley/basics'
import { BEAT_MS, type Change, type Code, OFFSETS, type Request, timeOf } from './model/terms.ts'

/** The links during one beat. A site is a pair of nodes, which is enough for a quorum. */
export interface Beat {
  /** The sites of each side. */
  readonly sides: readonly (readonly number[])[]
  /** A side that is down from the end of its writes until the sides meet. */
  readonly down?: number
}

export interface Step {
  readonly beat: number
  readonly side: number
  readonly request: Request
}

export interface History {
  readonly number: number
  /** The first code. A plain value has none. */
  readonly code?: Code
  readonly steps: readonly Step[]
}

export interface World {
  readonly seed: number
  readonly beats: readonly Beat[]
  readonly histories: readonly History[]
}

const HISTORIES = 60
const ROUNDS = 3

/**
 * Draws the partitions and histories of a seed. Every third seed has three sites. Of the other
 * seeds, only multiples of four have classes, because Raft groups slow the network down. Seeds with
 * three sites have none: no side would have a majority, so calls would outlast a beat.
 * @param numbers the histories to draw. Each depends only on the seed and its number
 */
export function drawWorld(seed: number, numbers = [...Array(HISTORIES).keys()]): World {
  const beats = drawBeats(createPrng(`merges/${seed}`), seed % 3 === 0 ? [0, 1, 2] : [0, 1])
  const histories = numbers.map((number) => {
    const prng = createPrng(`merges/${seed}/${number}`)
    const code = prng.chance(0.1) ? undefined : drawCode(prng, seed % 4 === 0 && seed % 3 !== 0)
    return { number, ...(code && { code }), steps: drawSteps(prng, code, beats) }
  })
  return { seed, beats, histories }
}

function drawBeats(prng: Prng, sites: number[]): Beat[] {
  const beats: Beat[] = [{ sides: [sites] }]
  for (let round = 0; round < ROUNDS; round++) {
    const sides = prng.chance(0.7) ? sites.map((site) => [site]) : [[0], sites.slice(1)]
    if (prng.chance(0.3)) beats.push({ sides })
    beats.push(prng.chance(0.6) ? { sides, down: prng.below(sides.length) } : { sides })
    beats.push({ sides: [sites] })
  }
  return beats
}

function drawSteps(prng: Prng, code: Code | undefined, beats: readonly Beat[]): Step[] {
  const draw = code ? objectRequests(prng, code) : plainRequests(prng)
  const steps: Step[] = []
  // A few objects are created on several sides at once.
  const first = prng.chance(0.06) ? 1 : 0
  for (const [beat, { sides }] of beats.entries()) {
    if (beat < first) continue
    if (beat === first && code && !code.isClass)
      for (const side of sides.keys()) steps.push({ beat, side, request: { do: 'create', code } })
    const restored = new Set<number>()
    for (let left = prng.below(2 + 2 * sides.length); left > 0; left--) {
      const side = prng.below(sides.length)
      // A restore may bring back an overdue timer, whose tick would race with the next request.
      if (restored.has(side)) continue
      const request = draw({ beat, side, step: steps.length + 1, sides })
      if (request.do === 'restore') restored.add(side)
      steps.push({ beat, side, request })
    }
  }
  return steps
}

interface Place {
  readonly beat: number
  readonly step: number
  readonly side: number
  /** The same array for as long as the links stay the same. */
  readonly sides: Beat['sides']
}

function plainRequests(prng: Prng): (place: Place) => Request {
  const shareWithContext = prng.pick([0, 0.3, 0.8])
  let read: Place | undefined
  return (place) => {
    if (prng.chance(0.1)) return { do: 'delete' }
    // A side refuses a context that is ahead of all its nodes.
    const isAhead = read?.sides === place.sides && read.side !== place.side
    const hasContext = prng.chance(shareWithContext)
    if (hasContext && (!read || isAhead || prng.chance(0.3))) {
      read = place
      return { do: 'save' }
    }
    const value = prng.chance(0.3) ? 'same' : `value ${place.step}`
    return { do: 'put', value, hasContext }
  }
}

function drawCode(prng: Prng, hasClasses: boolean): Code {
  const isTyped = prng.chance(0.6)
  const merge = prng.pick(['none', 'none', 'none', 'union', 'union', 'strict'] as const)
  const isClass = hasClasses && (isTyped || merge !== 'none') && prng.chance(0.4)
  const tick = prng.pick(['nothing', 'increment', isTyped ? 'add' : 'increment'] as const)
  return { edition: 1, isClass, isTyped, merge, tick, upgrade: 'none', rename: 'none' }
}

function nextCode(prng: Prng, old: Code): Code {
  const code = { ...old, edition: old.edition + 1, upgrade: 'none' } as const
  const edit = prng.pick([
    'none',
    'constant',
    'total',
    'picky',
    'fields',
    'fields',
    'merge'
  ] as const)
  if (edit === 'merge') return { ...code, merge: old.merge === 'none' ? 'union' : old.merge }
  if (edit === 'picky' && old.isClass) return code
  if (edit !== 'fields') return { ...code, upgrade: edit }
  if (!old.isTyped) return { ...code, isTyped: true }
  return old.rename === 'none'
    ? { ...code, rename: prng.pick(['declared', 'byHand'] as const) }
    : code
}

/**
 * Returns a generator of requests. Each history uses only some features, such as deploys or timers,
 * so that these interact often.
 */
function objectRequests(prng: Prng, first: Code): (place: Place) => Request {
  const often = (share: number, weight: number) => (prng.chance(share) ? weight : 0)
  const [deploys, restores, deletions] = [often(0.4, 0.2), often(0.2, 0.35), often(0.2, 0.15)]
  const [timers, lifetimes] = [often(0.6, 0.6), often(0.2, 0.25)]
  const timersApart = often(0.5, timers)
  const fields = prng.pick([0.5, 0.8, 1])
  const names = prng.pick([['once'], ['once'], ['repeat'], ['once', 'repeat']] as const)
  let code = first
  let deployed: Place | undefined
  let saved: Place | undefined
  let restored: Place | undefined
  let savedEdition: number | undefined

  function drawTimer({ beat, step }: Place): Change {
    const name = prng.pick(names)
    if (prng.chance(0.25)) return { do: 'clearTimer', name }
    return {
      do: 'setTimer',
      name,
      at: timeOf(beat + prng.pick([0, 1, 1, 1, 1, 2, 3]), OFFSETS.ticks + step)
    }
  }

  function drawChange({ beat, step }: Place): Change {
    if (prng.chance(lifetimes)) {
      const beats = prng.pick([0, 1, 2, 4, 20])
      const duration = beats * BEAT_MS + OFFSETS.expiry - OFFSETS.writes - 10_000 + step
      const at = timeOf(beat + beats, OFFSETS.expiry + step)
      return { do: 'lifetime', lifetime: prng.pick([{ at }, { at }, duration, null]) }
    }
    if (!code.isTyped || !prng.chance(fields))
      return prng.chance(0.4) ? { do: 'increment' } : { do: 'note', text: `note ${step}` }
    const [key, amount] = [prng.pick(['a', 'b']), 100 * step + prng.below(2) * 10_000]
    const what = prng.pick([
      'add',
      'add',
      'title',
      'best',
      'tag',
      'tag',
      'untag',
      'stock',
      'drop'
    ] as const)
    if (what === 'stock') return { do: what, key, amount }
    return what === 'add' || what === 'title' || what === 'best'
      ? { do: what, amount }
      : { do: what, key }
  }

  return (place) => {
    const isApart = place.sides.length > 1
    // A class is deployed to the whole cluster, which a partition prevents.
    const isSecond = deployed?.sides === place.sides && deployed.side !== place.side
    if (prng.chance(isSecond ? deploys / 4 : deploys) && !(code.isClass && isApart)) {
      deployed = place
      code = nextCode(prng, code)
      return { do: 'deploy', code }
    }
    if (prng.chance(restores)) {
      // Only one side of a partition restores, and never from an export that another side made
      // during that partition.
      const isRival = [restored, saved].some(
        (one) => one?.sides === place.sides && one.side !== place.side
      )
      if (savedEdition === code.edition && !isRival && prng.chance(isApart ? 0.8 : 0.3)) {
        restored = place
        return { do: 'restore' }
      }
      savedEdition = code.edition
      saved = place
      return { do: 'save' }
    }
    if (prng.chance(deletions)) return { do: 'delete' }
    if (prng.chance(1.5 * deletions + lifetimes / 2) && !code.isClass) return { do: 'create', code }
    if (!isApart && prng.chance(0.3)) return { do: 'resolve', changes: [drawChange(place)] }
    const changes = prng.chance(isApart ? timersApart : timers) ? [drawTimer(place)] : []
    if (changes.length === 0 || prng.chance(0.4)) changes.push(drawChange(place))
    return { do: prng.chance(0.12) ? 'ask' : 'update', changes }
  }
}
