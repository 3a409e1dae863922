// Targeted faults ("aims") for simulated runs with ordered objects. They wait for a Raft leader to
// be at its most vulnerable: just elected, changing the members, or sending a snapshot; or for a
// member to have just voted. Faults at random times would hit these few milliseconds too rarely.
//
// An aim's `blow` hits the node that has sent the message. `stall` pauses it, `isolate` cuts it
// off, `mute` drops only what it sends, and `split` cuts it off together with the newest voters.
// `wipe` and `restore` restart a follower, on an empty disk or on a backup.
import { createPrng } from '@halley/basics'
import type { NodeId } from '@halley/model'
import { type Aim, FOUNDING_MS, type Plan } from '../plan/plan.ts'
import type { Faults } from '../run/faults.ts'
import type { World } from '../world/world.ts'
import type { Moment } from './eavesdropper.ts'

/**
 * How long one follower is cut off before another one loses its disk. Meanwhile entries are
 * committed without it.
 */
const LAGGING_MS = 1_200

/** Longer than any election timeout. */
const PAST_ELECTION_TIMEOUT_MS = 2_300

/** Makes new clients read every key at the node, after `afterMs`. */
type Read = (node: NodeId, afterMs: number) => void

/**
 * Returns the function that is told of each moment, and strikes if an aim of the plan waits for it.
 */
export function takeAim(
  plan: Plan,
  world: World,
  faults: Faults,
  read: Read
): (moment: Moment) => void {
  const { agenda, hosts } = world
  const prng = createPrng(`${plan.seed}/aims`)
  /** How many more times each aim may strike. */
  const strikesLeft = new Map(
    plan.faults.flatMap((step) => (step.do === 'aim' ? [[step, step.times]] : []))
  )
  return (moment) => {
    for (const [aim, left] of strikesLeft) {
      if (aim.on !== moment.is || left === 0 || agenda.now < FOUNDING_MS + aim.atMs) continue
      strikesLeft.set(aim, left - 1)
      agenda.after(aim.afterMs, () => strike(aim, moment))
      return
    }
  }

  function strike({ blow, forMs }: Aim, { sender: leader, voters, newcomers }: Moment): void {
    const time = { atMs: 0, forMs }
    const followers = voters.filter((node) => node !== leader)
    switch (blow) {
      case 'crash':
        return faults.strike({ ...time, do: blow, node: leader })
      case 'stall':
        // This tests for stale reads. The leader finds reads waiting when it resumes. If it was
        // also cut off, it has not heard of its successor by then.
        read(leader, forMs - 1)
        if (prng.chance(0.7)) faults.strike({ ...time, do: 'partition', from: [leader] })
        return faults.strike({ ...time, do: blow, node: leader })
      case 'isolate':
        return faults.strike({ ...time, do: 'partition', from: [leader] })
      case 'mute':
        return faults.strike({ ...time, do: 'cut', from: [leader], to: [...hosts.keys()] })
      case 'split':
        return faults.strike({ ...time, do: 'partition', from: [leader, ...newcomers] })
      case 'crash-alone':
        // Nobody tells the restarted node the term, so it shows what its disk remembers.
        faults.strike({ ...time, do: 'partition', from: [leader] })
        return faults.strike({ atMs: 0, forMs: 1, do: 'crash', node: leader })
      case 'tie':
        return tie(leader, followers, forMs)
      default:
        if (followers.length > 0) forget(blow, leader, followers, forMs)
    }
  }

  /**
   * Makes two candidates ask for the same vote. The leader restarts as a follower, and is paused
   * while two halves of the others, which cannot hear each other, time out. It then grants both
   * pre-votes at once.
   */
  function tie(leader: NodeId, followers: readonly NodeId[], forMs: number): void {
    const [from, to] = [
      followers.slice(0, followers.length >> 1),
      followers.slice(followers.length >> 1)
    ]
    faults.strike({ atMs: 0, do: 'cut', from, to, forMs })
    faults.strike({ atMs: 0, do: 'cut', from: to, to: from, forMs })
    faults.strike({ atMs: 0, do: 'crash', node: leader, forMs: 1 })
    // The crash lasts 1 ms, so the pause begins just after the restart.
    agenda.after(2, () =>
      faults.strike({ atMs: 0, do: 'stall', node: leader, forMs: PAST_ELECTION_TIMEOUT_MS })
    )
  }

  /** Makes a follower lose entries that only it and the leader have, and cuts off the leader. */
  function forget(
    blow: 'wipe' | 'restore',
    leader: NodeId,
    followers: readonly NodeId[],
    forMs: number
  ): void {
    const node = prng.pick(followers)
    const lagging = followers.filter((other) => other !== node).slice(0, followers.length >> 1)
    faults.strike({ atMs: 0, do: 'partition', from: lagging, forMs: LAGGING_MS })
    if (blow === 'restore') faults.strike({ atMs: 0, do: 'restore', node, forMs: LAGGING_MS })
    agenda.after(LAGGING_MS, () => {
      faults.strike({ atMs: 0, do: 'partition', from: [leader], forMs })
      if (blow === 'wipe') faults.strike({ atMs: 0, do: 'wipe', node })
    })
  }
}
