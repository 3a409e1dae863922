// This node's version of Halley, and a summary of the versions that its peers run, for
// `halley status`. Besides its version, each node announces the highest protocol level ("form")
// that it can read (dht/membership/src/peers/peer-version.ts).

import { ownPeerVersion } from '@halley/membership'
import manifest from '../../package.json' with { type: 'json' }
import type { PeerVersions } from '../cores/index.ts'
import type { ProgramsView } from './views.ts'

export const OWN_VERSION = ownPeerVersion(manifest.version)

export function programsView(versions: PeerVersions): ProgramsView {
  const byVersion = Map.groupBy(versions.members, (id) => JSON.stringify(versions.of(id) ?? {}))
  return {
    ...OWN_VERSION,
    readByAll: versions.readByAll(),
    others: [...byVersion].map(([json, { length }]) => ({ ...JSON.parse(json), nodes: length }))
  }
}
