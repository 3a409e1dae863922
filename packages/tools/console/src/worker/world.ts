// The web worker of the Play section: a simulated network (packages/measuring/testing) with one
// object, whose nodes run the real code. The page sends commands, and gets the replicas back after
// each step.
import { ModelError, parseJson, toJson } from '@halley/model'
import {
  createTestNetwork,
  type TestNetwork,
  type TestNode,
  type TestObjects
} from '@halley/testing'
import { HalleyError } from 'halley'
import type { PlayAnswer, PlayRequest, World } from './messages.ts'

/** The web worker's global scope. */
declare const self: {
  onmessage: (event: { readonly data: PlayRequest }) => Promise<void>
  postMessage(answer: PlayAnswer): void
}

const NODES = 5

/** The number of nodes on the smaller side of a split. They are enough for a write quorum. */
const MINORITY_SIZE = 2

/** How many times the page is sent the copies during one `pass` command. */
const STEPS = 24

let network: TestNetwork | undefined
let key = ''
let isSplit = false
let isOrdered = false

type Copy = World['nodes'][number]['versions']

/**
 * The nodes whose stored copy has an uncommitted change. A leader runs a request before it is
 * committed, so after a failed request its copy is ahead of what clients can read. `committed` is
 * the copy before the request, and `logged` the JSON of the copy after it.
 */
const uncommitted = new Map<string, { readonly committed: Copy; readonly logged: string }>()

self.onmessage = async ({ data }) => {
  const { id } = data
  const before = snapshot()
  try {
    const result = await execute(data, (world) => self.postMessage({ id, world, more: true }))
    self.postMessage({ id, world: snapshot(), ...(result === undefined ? {} : { result }) })
  } catch (error) {
    if (isOrdered && data.do !== 'begin') noteUncommitted(before)
    const isKnown = error instanceof ModelError || error instanceof HalleyError
    const { message } = error as Error
    const details = { method: error instanceof HalleyError ? error.details?.method : undefined }
    self.postMessage({
      id,
      world: snapshot(),
      error: { code: isKnown ? error.code : 'INTERNAL', message, details }
    })
  }
}

/** @returns the response that the client gets, as JSON */
async function execute(request: PlayRequest, show: (world: World) => void): Promise<unknown> {
  if (request.do === 'begin') {
    await network?.close()
    uncommitted.clear()
    isSplit = false
    isOrdered = request.ordered === true
    // Recording hours of events would fill the memory.
    network = await createTestNetwork({ nodes: NODES, story: false })
    await putObject(network, request)
    return undefined
  }
  const world = network as TestNetwork
  const node = world.nodes.find(({ id }) => id === request.node)
  const objects = node && objectsAt(node, request)
  switch (request.do) {
    case 'put': {
      const incoming = parseJson(request.value ?? 'null', 'the value')
      const { value } = (await objects?.put(key, { value: incoming, update: true })) ?? {}
      return value === undefined ? undefined : toJson(value)
    }
    case 'get': {
      const got = await objects?.get(key)
      if (got?.isConflict)
        throw new HalleyError('CONFLICT', 'the versions conflict, so there is no one value')
      if (!got?.found) throw new HalleyError('NOT_FOUND', 'there is no object')
      return toJson(got.value ?? null)
    }
    case 'split':
      world.partition(world.nodes.slice(0, MINORITY_SIZE))
      isSplit = true
      return undefined
    case 'heal':
      world.heal()
      isSplit = false
      return undefined
    case 'kill':
      return node?.crash()
    case 'restart':
      return node?.restart()
    case 'pass':
      for (let step = 0; step < STEPS; step++) {
        await world.advance((request.ms ?? 0) / STEPS)
        show(snapshot())
      }
      return undefined
  }
}

/** The object's key space at a node, for the user that the page acts as. */
function objectsAt(node: TestNode, { user, claims }: PlayRequest): TestObjects {
  const parsed =
    claims === undefined ? undefined : (parseJson(claims, 'the set of claims') as object)
  const client = user === undefined ? node : node.as(user, parsed)
  return isOrdered ? client.ordered : client
}

/**
 * How many keys `putObject` tries at most. Few are needed, since most groups have their majority on
 * the larger side.
 */
const KEYS = 16

/**
 * Creates the object. An ordered one gets a key whose group has its majority on the larger side of
 * a split, as users expect.
 */
async function putObject(world: TestNetwork, request: PlayRequest): Promise<void> {
  const first = world.nodes[0] as TestNode
  const put = () => objectsAt(first, request).put(key, { code: request.code ?? '' })
  key = 'object'
  if (!isOrdered) return void (await put())
  const few = world.nodes.slice(0, MINORITY_SIZE).map(({ id }) => id)
  for (let at = 0; at < KEYS; at++) {
    key = `object ${at}`
    await put()
    await world.advance('3s') // until the group has all its members
    if ((await first.ordered.lookup(key)).filter((id) => few.includes(id)).length <= 1) return
  }
}

/** The copies on the simulated disks, by node. */
function storedCopies(): Map<string, Copy> {
  const replicas = (isOrdered ? network?.ordered : network)?.replicas(key) ?? []
  const live = replicas.map(({ node, versions }): [string, Copy] => [
    node,
    versions.flatMap(({ version, state }) =>
      state === undefined ? [] : { version, state: toJson(state) }
    )
  ])
  return new Map(live)
}

/** Notes the copies that a failed request has changed. */
function noteUncommitted(before: World): void {
  const copies = storedCopies()
  for (const { id, versions } of before.nodes) {
    const logged = JSON.stringify(copies.get(id) ?? [])
    if (logged !== JSON.stringify(versions)) uncommitted.set(id, { committed: versions, logged })
  }
}

function snapshot(): World {
  if (network === undefined) return { ms: 0, isSplit, isOrdered, nodes: [] }
  const copies = storedCopies()
  for (const [id, { logged }] of uncommitted) {
    // The change stays uncommitted only while this node alone has it. If the node has lost it, it
    // was discarded. If another node has it, it was committed.
    const holders = [...copies.keys()].filter((node) => JSON.stringify(copies.get(node)) === logged)
    if (holders.join() !== id) uncommitted.delete(id)
  }
  return {
    ms: network.now,
    isSplit,
    isOrdered,
    nodes: network.nodes.map(({ id, isReachable }, at) => ({
      id,
      isUp: isReachable,
      isCutOff: isSplit && at < MINORITY_SIZE,
      versions: uncommitted.get(id)?.committed ?? copies.get(id) ?? [],
      hasUncommitted: uncommitted.has(id)
    }))
  }
}
