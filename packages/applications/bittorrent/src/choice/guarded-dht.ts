// Keeps a client of the Mainline DHT out of a swarm if the operator's tracker object refuses it.
// ../stores.ts wraps the DHT's swarms in this.
//
// A client usually looks a swarm up (`peers`) before it announces itself (`announce`). The object's
// verdict on that lookup is remembered, and decides whether the announcement is stored. But the
// token that a lookup returns is valid for every swarm (../mainline/tokens.ts), so an announcement
// may come without a lookup. The object is then asked when the announcement arrives.

import { LruMap } from '@halley/basics'
import { steadyMs } from '@halley/clock'
import { type Endpoint, familyOf, showEndpoint } from '@halley/mainline'
import { BittorrentError, isOutage, isRefusal } from '../errors.ts'
import { OVERLOADED } from '../load/backlog.ts'
import { MAX_ADDRESSES, TOKEN_SECRET_MS } from '../mainline/limits.ts'
import { type Announcement, type Swarms, swarmName } from '../swarms.ts'
import { PEERS_DEFAULT } from '../tracker/limits.ts'
import { type Chooser, clientOf } from './chooser.ts'

/** @param chosen the swarms, whose peers `chooser` selects */
export function guardedDht(chosen: Swarms, chooser: Chooser, now = steadyMs): Swarms {
  const verdicts = new LruMap<string, { readonly isAdmitted: boolean; readonly at: number }>(
    MAX_ADDRESSES
  )

  // Asks the object, as a lookup would. Resolves to true if the client is admitted, and else
  // rejects.
  const ask = async (infoHash: Uint8Array, peer: Endpoint, { seed, rttMs }: Announcement) => {
    const want = {
      max: PEERS_DEFAULT,
      family: familyOf(peer.ip),
      rttMs,
      ...(seed && { seedsFirst: false })
    }
    try {
      await chosen.peers(infoHash, peer, want)
    } catch (error) {
      if (!isOutage(error) || error === OVERLOADED) throw error
      // Clients are stored during an outage too, although their swarm cannot be read.
      await chooser.choose(infoHash, clientOf(peer, want), [])
    }
    return true
  }

  return {
    ...chosen,
    async peers(infoHash, requester, want) {
      const remember = (isAdmitted: boolean) =>
        verdicts.set(nameOf(infoHash, requester), { isAdmitted, at: now() })
      try {
        const peers = await chosen.peers(infoHash, requester, want)
        if (want.max > 0) remember(true)
        return peers
      } catch (error) {
        if (isRefusal(error)) remember(false)
        throw error
      }
    },
    async announce(infoHash, peer, what) {
      const verdict = verdicts.peek(
        nameOf(infoHash, { ip: peer.ip, port: what.sourcePort ?? peer.port })
      )
      const isRecent = verdict !== undefined && now() - verdict.at < TOKEN_SECRET_MS
      const isAdmitted = isRecent
        ? verdict.isAdmitted
        : await ask(infoHash, peer, what).catch(admitsDespite)
      // A refused client gets no error, which would make it drop this gateway for its other
      // torrents too.
      if (isAdmitted) await chosen.announce(infoHash, peer, what)
    }
  }
}

/**
 * Whether a client is stored although `ask` has failed with this error. A refusal keeps the client
 * out. A failure of the object does not, or a bug in the object would empty all swarms.
 * @throws the error if the object was not asked
 */
function admitsDespite(error: unknown): boolean {
  if (isOutage(error) || !(error instanceof BittorrentError)) throw error
  return !isRefusal(error)
}

function nameOf(infoHash: Uint8Array, client: Endpoint): string {
  return swarmName(infoHash, familyOf(client.ip)) + showEndpoint(client)
}
