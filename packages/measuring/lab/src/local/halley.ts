// Starts a real Halley node for an experiment on this machine, with its database in the run's
// folder, and adapts it to the lab's interface (node.ts).
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { defined } from '@halley/basics'
import { steadyMs } from '@halley/clock'
import { OPEN_ON_LOOPBACK } from '@halley/model'
import { privateKeyToProtobuf } from '@libp2p/crypto/keys'
import type { PrivateKey } from '@libp2p/interface'
import { createNode, type HalleyError, type PutOptions } from 'halley'
import type { Settings } from '../experiment/settings.ts'
import type { LoggedFailure } from '../objects/collector.ts'
import { paddingOf, readProgram } from '../objects/program.ts'
import { contentOf, payloadOf } from '../users.ts'
import type { Tcp } from './distances.ts'
import type { Outcome, RealNode, Request } from './node.ts'

const PEER_ID = /^12D3KooW\w{44}$/

/**
 * The options that give real nodes the same kind of network as a simulation has (../nodes/run.ts).
 * Without OPEN_ON_LOOPBACK, nodes on loopback would form a private network.
 */
export function networkOf({ overlay }: Settings) {
  return overlay.protocol === 'ring'
    ? { placement: 'ring' as const }
    : { placement: 'xor' as const, [OPEN_ON_LOOPBACK]: true }
}

/**
 * @param isHidden whether the node is behind NAT: it listens nowhere, so others reach it through
 *   relays
 */
export async function startHalley(
  privateKey: PrivateKey,
  settings: Settings,
  folder: string,
  contacts: readonly string[],
  isHidden: boolean,
  transport: Tcp,
  onFailure: (failure: LoggedFailure) => void
): Promise<RealNode> {
  const { quorum, overlay, program } = settings
  const code = program === undefined ? undefined : await readProgram(program)
  await mkdir(folder, { recursive: true })
  // A node that rejoins finds its identity and its objects there.
  await writeFile(join(folder, 'identity.key'), privateKeyToProtobuf(privateKey), { mode: 0o600 })
  const node = await createNode({
    data: folder,
    bootstrap: contacts,
    workers: 1,
    onObjectLog: (key, { event, text, failed }) => failed && onFailure({ key, event, text }),
    transports: [transport],
    ...(isHidden && { listen: [] }),
    ...networkOf(settings),
    ...defined(quorum)
  })
  const putOf = ({ bytes, context }: Request & { kind: 'put' }): PutOptions => {
    if (code === undefined)
      return { value: new Uint8Array(bytes), ...(context !== undefined && { context }) }
    // The first put creates the object, and later ones go to its onUpdate.
    const value = paddingOf(settings, bytes)
    return context === undefined ? { code, value } : { value, update: true }
  }
  const execute = async (request: Request): Promise<Omit<Outcome, 'ms'>> => {
    if (request.kind === 'lookup') throw new Error('a node of Halley is asked for objects')
    if (request.kind === 'get') {
      const options = request.payload === undefined ? {} : { payload: payloadOf(request.payload) }
      const result = await node.get(request.key, options)
      const { found, coordinator, context } = result
      if (!found) return { coordinator, context, error: 'NOT_FOUND' }
      const answers = (result.siblings ?? [result]).map(({ value }) => value ?? null)
      if (request.isCollecting) return { answers }
      const known = { coordinator, context, versions: answers.length }
      if (code === undefined) return known
      const { numbers, nodes } = contentOf(answers.at(-1) ?? null, (text) => PEER_ID.test(text))
      return { ...known, numbers, named: nodes }
    }
    const { coordinator, context } = await node.put(request.key, putOf(request))
    return { coordinator, context }
  }
  return {
    addresses: node.addresses(),
    get instructions() {
      return code === undefined ? undefined : node.status().counters.instructions
    },
    ask: async (request, timeoutMs) => {
      const began = steadyMs()
      const { promise: late, resolve } = Promise.withResolvers<Omit<Outcome, 'ms'>>()
      const timer = setTimeout(() => resolve({ error: 'TIMEOUT' }), timeoutMs)
      const answer = execute(request).catch((error: HalleyError) => ({
        error: error.code ?? error.message,
        message: error.message
      }))
      const outcome = await Promise.race([answer, late])
      clearTimeout(timer)
      return { ms: steadyMs() - began, ...outcome }
    },
    // A Halley node does this by itself.
    refreshTable: async () => {},
    contacts: () => node.peers().map(({ id }) => id),
    ...(overlay.protocol === 'ring' && { handOver: () => node.leave().then(() => node.departed) }),
    stop: () => node.stop()
  }
}
