// Models the measurement error of churn studies, in which a crawler probes a node periodically to
// find out how long it stays online.
//
// A node's neighbours always reach it, but an outside observer does not. Probes get lost, and a
// node behind NAT cannot be dialled at all: the observer sees it only after the node has contacted
// it, until the NAT mapping expires. As a result, long sessions appear as several short ones.
import type { Prng } from '@halley/basics'
import type { Settings } from '../experiment/settings.ts'

interface Span {
  readonly from: number
  readonly to: number
}

/** RFC 4787 recommends five minutes as the lifetime of a NAT mapping. */
const OPEN_MS = 300_000

/**
 * The session lengths that the observer measures for one real session. Only those that begin in the
 * first half of the observation count, because later ones would be truncated. Those that may have
 * begun before the observation do not count either.
 */
export function observedSessions(
  session: Span,
  observation: Span,
  isBehindNat: boolean,
  { from, every, contact, lost, again = true }: Settings['observe'],
  prng: Prng
): number[] {
  /**
   * The moments at which the observer sees the node: by its own probes, or because a node behind
   * NAT contacts it.
   */
  const seen: number[] = []
  // A node that cannot be dialled contacts the observer at its start, and then at `nextContact`.
  // Probes reach it until `openUntil`, when its NAT mapping expires.
  const isDialled = from === 'inside' || !isBehindNat
  let nextContact = isDialled ? Number.POSITIVE_INFINITY : session.from
  let openUntil = Number.NEGATIVE_INFINITY
  for (
    let probeAt = Math.ceil(session.from / every) * every;
    probeAt < session.to + every;
    probeAt += every
  ) {
    while (nextContact < Math.min(probeAt, session.to)) {
      if (nextContact > session.from) seen.push(nextContact)
      openUntil = nextContact + OPEN_MS
      // The gaps between contacts are exponential, with the mean `contact`.
      nextContact -= contact * Math.log(1 - prng.next())
    }
    const isReached = probeAt < session.to && (isDialled || probeAt < openUntil)
    if (isReached && (from === 'inside' || !prng.chance(lost))) seen.push(probeAt)
  }
  // One missed probe ends a session, and the next sighting may begin another. The gap between two
  // probes is one interval, or two intervals after a miss, so 1.5 tells these cases apart.
  const pieces: { from: number; to: number }[] = []
  for (const at of seen) {
    const last = pieces.at(-1)
    if (last !== undefined && at - last.to < 1.5 * every) last.to = at
    else if (again || last === undefined) pieces.push({ from: at, to: at })
  }
  const middle = (observation.from + observation.to) / 2
  return pieces
    .filter((piece) => piece.from >= observation.from + every && piece.from < middle)
    .map((piece) => piece.to - piece.from)
}
