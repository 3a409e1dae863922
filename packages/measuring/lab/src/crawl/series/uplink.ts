// Distinguishes a node that is gone from a crawler that has lost its own Internet connection.
// Without this check, an outage at the crawler would end every session. record.ts uses it.
//
// A visit that meets silence, a closed port or no route counts only if some other node has answered
// just before, or answers right afterwards. The nodes that are dialled to test this are called
// witnesses. If none answers, the visit's outcome is OFFLINE, which leaves the node's state
// unknown.
import { steadyMs } from '@halley/clock'
import type { Walker } from '../walker.ts'

/** An answer within this time proves that the link is up. Any visit that times out takes longer. */
const RECENT_MS = 1_000
/**
 * The addresses that are kept as witnesses, and how many of them are asked first. They take turns,
 * so that none is asked too often.
 */
const WITNESSES = { kept: 24, asked: 3 }

/**
 * The result of asking the witnesses. `up again`: the first witnesses were silent, but others have
 * answered. Either the first have left, or the link was down for a while, so the visit is repeated.
 */
type Uplink = 'up' | 'up again' | 'down'

/**
 * Wraps `walker.open` with the check, for one crawl.
 * @param known addresses that have answered in earlier crawls: the witnesses until a node answers
 *   in this one
 */
export function checkingUplink(walker: Walker, known: readonly string[]): Walker['open'] {
  let witnesses = known.slice(0, WITNESSES.kept)
  let answeredAt = Number.NEGATIVE_INFINITY
  let answers = 0
  /**
   * The first address that has answered, usually the start address. It always remains a witness,
   * because the nodes that were visited last may leave together.
   */
  let firstToAnswer: string[] = []
  let asking: Promise<Uplink> | undefined

  const open: Walker['open'] = async (address, ...rest) => {
    const link = await walker.open(address, ...rest)
    if ('outcome' in link) return link
    // The first answer replaces the witnesses from earlier crawls, many of which may have left.
    if (answers++ === 0) {
      witnesses = []
      firstToAnswer = [address]
    }
    answeredAt = steadyMs()
    witnesses = [address, ...witnesses.filter((other) => other !== address)].slice(
      0,
      WITNESSES.kept
    )
    return link
  }

  // Dials these addresses until one answers. The caller sees that by `answers`, which `open`
  // counts.
  const ask = async (asked: readonly string[], stop: AbortSignal): Promise<void> => {
    const enough = new AbortController()
    const signal = AbortSignal.any([stop, enough.signal])
    await Promise.all(
      asked.map(async (address) => {
        const link = await open(address, { requests: 0, timeouts: 0 }, signal)
        if ('outcome' in link) return
        enough.abort()
        await link.close?.()
      })
    )
  }

  const askWitnesses = async (stop: AbortSignal): Promise<Uplink> => {
    const before = answers
    const asked = witnesses.slice(0, WITNESSES.asked)
    const isUnasked = (address: string) => !asked.includes(address)
    await ask(asked, stop)
    witnesses = [...witnesses.filter(isUnasked), ...asked]
    if (answers > before) return 'up'
    if (!stop.aborted)
      await ask([...new Set([...firstToAnswer, ...witnesses])].filter(isUnasked), stop)
    return answers > before ? 'up again' : 'down'
  }

  return async (address, traffic, stop, isBrief) => {
    const link = await open(address, traffic, stop, isBrief)
    const isAbsent = 'outcome' in link && ['TIMEOUT', 'REFUSED', 'NO_ROUTE'].includes(link.outcome)
    if (!isAbsent || stop.aborted || steadyMs() - answeredAt < RECENT_MS) return link
    const before = answers
    // Visits that fail at the same time share one round of questions to the witnesses.
    asking ??= askWitnesses(stop).finally(() => {
      asking = undefined
    })
    if ((await asking) === 'up again') return open(address, traffic, stop)
    return answers > before
      ? link
      : { outcome: 'OFFLINE', detail: `${link.outcome}, and no other node answers` }
  }
}
