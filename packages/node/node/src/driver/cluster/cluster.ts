// Gives the network what it needs to know about the node's cluster: the operator's options, such as
// name and secrets, and the cluster id that the node has stored. packages/dht/network/src/cluster
// decides who belongs to the cluster. This file stores the id, as a note (../disk/notes.ts), and
// tells the cores when it changes.

import { setTimeout } from 'node:timers/promises'
import { HalleyError } from '@halley/local-client'
import { quorumSettingsOf, whyOutdated } from '@halley/membership'
import {
  decodeMessage,
  EMPTY_RECORD,
  encodeMessage,
  type Membership,
  unlessInvalid
} from '@halley/model'
import {
  CLUSTER_NAME_CHARACTERS,
  isClusterName,
  MAX_SECRETS,
  NO_CLUSTER_ID,
  type StoredCluster
} from '@halley/network'
import { type Storage, StorageError } from '@halley/storage'
import {
  type CreationFacts,
  type Input,
  type NodeOptions,
  ringStatusOf
} from '../../cores/index.ts'
import type { DiskHealth } from '../../health/disk-health.ts'
import type { UntimedEvent } from '../../health/event-monitor.ts'
import { type CreateNodeOptions, isConfined } from '../../start/options.ts'
import type { AddressBook } from '../disk/address-book.ts'
import { writeInBatches } from '../disk/batches.ts'
import { noteChange, readJsonNote, tryWrite, writeNote } from '../disk/notes.ts'
import { hasOrder, orderRemovals } from '../disk/order-disk.ts'

const NOTE = 'cluster'

const RETRY_MS = 1_000

/**
 * How the network tests that a peer is a Halley node: the peer has to answer this read. The cores
 * never use the id 0 for a read.
 */
const PROBE = {
  request: encodeMessage({ type: 'read', id: 0, key: 'probe' }),
  answer: encodeMessage({ type: 'record', id: 0, record: EMPTY_RECORD }),
  isAnswer(frame: Uint8Array): boolean {
    const { type, id } = unlessInvalid(() => decodeMessage(frame)) ?? {}
    return id === 0 && (type === 'record' || type === 'failed')
  }
}

export interface ClusterInit {
  readonly self: string
  readonly options: CreateNodeOptions
  readonly settings: NodeOptions
  /** Whether strangers can join. */
  readonly isOpen: boolean
  readonly storage: Storage
  readonly health: { readonly disk: DiskHealth }
  readonly addressBook: AddressBook
  /** The stored member list, if the node has been in a ring. */
  readonly storedRing: Membership | undefined
  /** Called with what the node knows of its cluster's id, at the start and after each change. */
  readonly onKept: (kept: StoredCluster) => void
  readonly holdsOrderedData: () => boolean
  /** Gives the cores an input. They take none before `started`. */
  readonly feed: (input: Input) => void
  readonly started: Promise<void>
  /** Called if strangers turn out to reach the node through this peer. */
  readonly onExposed: (peer: string) => void
  /** Called if the disk refuses to store the cluster's id. The node keeps running. */
  readonly onUnwritten: () => void
}

/**
 * The options of the network for the node's cluster.
 * @throws HalleyError CLUSTER_INVALID
 */
export async function clusterOptions(init: ClusterInit) {
  const { self, options, settings, isOpen, storage, addressBook, storedRing } = init
  const members = (storedRing?.members ?? []).flatMap(({ id }) => (id === self ? [] : id))
  const others = new Set([...addressBook.nodes.keys(), ...members])
  // A node that has left its ring, and is started without one, may join any cluster.
  const hasLeft = settings.placement === 'xor' && ringStatusOf(storedRing, self) === 'left'
  const stored = hasLeft ? undefined : readJsonNote<StoredCluster>(storage, NOTE)
  const kept = stored ?? unknownCluster(!hasLeft && others.size > 0)
  const isEmpty = (): boolean => storage.count('record') === 0 && !init.holdsOrderedData()
  let last = kept
  let abandoning: Promise<void> | undefined
  // The network calls this at each change (cluster/cluster-id.ts) and does not wait, so calls may
  // overlap. Each writes the whole note.
  const keep = async (next: StoredCluster): Promise<void> => {
    if (last.id !== undefined && next.id !== last.id) {
      const wasEmpty = isEmpty()
      init.feed({ type: 'cluster.rejoined', wasEmpty })
      // After NO_CLUSTER_ID the groups stay: such a cluster merely gets an id, and is still the
      // same cluster.
      if (wasEmpty && last.id !== NO_CLUSTER_ID)
        abandoning ??= abandonGroups(init).finally(() => (abandoning = undefined))
    }
    last = next
    init.onKept(next)
    // The disk must never have the new id together with the abandoned groups.
    if (abandoning !== undefined) await abandoning
    if (!(await tryWrite(storage, [noteChange(NOTE, JSON.stringify(last))]))) init.onUnwritten()
  }
  // The note has to be stored before the address book gets its first entry. A folder with addresses
  // but without the note would count as NO_CLUSTER_ID (`unknownCluster`).
  await keep(kept)
  return {
    kept,
    keep,
    isEmpty,
    firstWrite: firstWrite(init.health.disk, isEmpty),
    isOpen: isOpen && settings.placement === 'xor',
    exposure: settings.isClosed ? undefined : exposureOf(init),
    known: others,
    probe: PROBE,
    whyOutdated,
    placement: settings.placement === 'ring' ? `ring ${settings.partitions}` : settings.placement,
    quorum: quorumSettingsOf(settings),
    graceMs: settings.graceMs,
    ...clusterSettings(options)
  } as const
}

/**
 * Removes the Raft groups of an empty node that has joined another cluster, because two sets of
 * groups cannot be merged.
 */
async function abandonGroups({ storage, feed, started, onUnwritten }: ClusterInit): Promise<void> {
  feed({ type: 'order.abandon' })
  await started
  for (;;) {
    try {
      // Writes are applied in order, so the core's last one is durable after this one.
      // No such note exists, so the write itself changes nothing.
      await storage.write([noteChange('barrier', null)])
      if (hasOrder(storage)) await writeInBatches(storage, orderRemovals(storage))
      return feed({ type: 'order.reopen' })
    } catch (error) {
      if (!(error instanceof StorageError)) throw error
      if (error.code === 'CLOSED') return
      onUnwritten()
      await setTimeout(RETRY_MS, undefined, { ref: false })
    }
  }
}

/**
 * For a node without a required secret: whether other machines can reach it, and how the network
 * judges the addresses of its peers.
 */
function exposureOf({ options: { listen = [], announce = [] }, onExposed }: ClusterInit) {
  return {
    isExposed: ![...listen, ...announce].every(isConfined),
    // A program that dials a private cluster as `localhost` must not open it.
    isConfined: (address: string) =>
      isConfined(address.replace(/^\/dns[46]?\/localhost\//i, '/ip4/127.0.0.1/')),
    onExposed
  }
}

export function networkOpened(peer: string): UntimedEvent {
  return {
    level: 'warn',
    event: 'network-open',
    message: 'this node follows the rules of an open network from now on',
    cause: `strangers can reach it through the node ${peer}`,
    remedy: 'If the cluster should be private, start all nodes with --secret-file'
  }
}

/** Resolves as soon as the database is not empty. */
function firstWrite(disk: DiskHealth, isEmpty: () => boolean): Promise<void> {
  return new Promise((resolve) => {
    disk.onWritten = () => {
      if (isEmpty()) return
      disk.onWritten = undefined
      resolve()
    }
    disk.onWritten()
  })
}

/**
 * Determines the `creator`: the node that generated the cluster id, which is the first candidate
 * for creating the Raft groups of ordered objects.
 *
 * If this node has never shared its id with another, it generated the id itself, whichever release
 * of Halley it ran then. It is still not the creator if it was told to join others: it generated an
 * id only because they were unreachable, and their cluster has a creator already.
 */
export function creationFactsOf(
  { id, maker, isShared }: StoredCluster,
  self: string,
  isJoining: boolean
): CreationFacts {
  if (isShared) return { creator: maker, isAlone: false }
  return { creator: id === undefined || isJoining ? undefined : self, isAlone: true }
}

/**
 * For a database that is a copy, which may be older than the Raft groups. If this node generated
 * the cluster id, it forgets that: the `maker` of the id is the first candidate for creating the
 * groups, and the copy may not show that they exist.
 */
export async function forgetMaker(storage: Storage, self: string): Promise<void> {
  const { maker, ...kept } = readJsonNote<StoredCluster>(storage, NOTE) ?? {}
  if (maker === self) await writeNote(storage, NOTE, JSON.stringify(kept))
}

/**
 * The cluster of a data folder that has no stored id. If the folder knows other nodes, it belongs
 * to their cluster, whose id is NO_CLUSTER_ID. Otherwise it has none yet.
 */
function unknownCluster(knowsOthers: boolean): StoredCluster {
  return knowsOthers
    ? { id: NO_CLUSTER_ID, former: [], isShared: true }
    : { former: [], isShared: false }
}

/**
 * The cluster's name and secrets, checked and normalized.
 * @throws HalleyError CLUSTER_INVALID
 */
export function clusterSettings({
  cluster,
  secrets = [],
  secretOptional = false
}: CreateNodeOptions) {
  const name = cluster?.trim().normalize()
  if (name !== undefined && !isClusterName(name))
    throw invalid(
      `the name of a cluster has 1 to ${CLUSTER_NAME_CHARACTERS} characters on one line`
    )
  // Untyped JavaScript programs may pass a single secret instead of a list.
  const given = [secrets].flat()
  if (given.some((secret) => typeof secret !== 'string'))
    throw invalid(
      'a secret has to be a string; one from an environment variable that is not set is undefined'
    )
  const texts = given.map(normalizeSecret)
  if (texts.includes('')) throw invalid('the secret is empty')
  if (texts.length > MAX_SECRETS)
    throw invalid(`${texts.length} secrets; at most ${MAX_SECRETS} are allowed`)
  if (secretOptional && texts.length === 0)
    throw invalid('a secret that is optional has to be given, too')
  return { ...(name === undefined ? {} : { name }), secrets: texts, secretOptional }
}

/**
 * Normalizes a secret, so that it does not depend on the editor that saved it: no byte order mark,
 * and no white space around it.
 */
function normalizeSecret(secret: string): string {
  return secret.replace(/\r\n?/g, '\n').trim().normalize()
}

function invalid(message: string): HalleyError {
  return new HalleyError('CLUSTER_INVALID', message)
}
