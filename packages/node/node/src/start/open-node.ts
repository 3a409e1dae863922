// The first step of a start: checks the options, and opens the node's identity and storage. Nothing
// is sent to other nodes yet.
//
//   audience       names the cluster in the requests that users sign
//   provider       the identity provider, whose JWTs sign users in
//   versionsFile   which release each member runs
//   electorate     the nodes that vote on the creation of the Raft groups. `markForgetful` notes
//                  that this one may have forgotten its vote
//   witness        a file that shows whether an older copy was written over the database
import { randomBytes } from 'node:crypto'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { guarded } from '@halley/clock'
import { Counters, HalleyError } from '@halley/local-client'
import {
  createIdentity,
  type Identity,
  identityFromKey,
  loadOrCreateIdentity
} from '@halley/network'
import { createMemoryStorage, openLmdbStorage, type Storage, witnessed } from '@halley/storage'
import { Audience } from '../auth/audience.ts'
import type { Provider } from '../auth/sign-in/provider.ts'
import { membersOn } from '../cores/index.ts'
import { clusterSettings, forgetMaker } from '../driver/cluster/cluster.ts'
import { checkRingStatus } from '../driver/cluster/ring.ts'
import { AddressBook, byNode } from '../driver/disk/address-book.ts'
import { hasFile, prepareDataFolder } from '../driver/disk/data-folder.ts'
import { forgetOutages, REQUIRED_NOTES } from '../driver/disk/disk.ts'
import { dropLocals } from '../driver/disk/disk-copied.ts'
import { DiskWatchdog } from '../driver/disk/disk-watchdog.ts'
import { ElectorateFile, markForgetful } from '../driver/disk/electorate-file.ts'
import { readMembership } from '../driver/disk/membership-file.ts'
import { dropMembers, orderDisk } from '../driver/disk/order-disk.ts'
import { VersionsFile } from '../driver/disk/versions-file.ts'
import { closedPaths, destinationsOf, settingsOf } from '../driver/webhooks/destinations.ts'
import { DiskHealth } from '../health/disk-health.ts'
import { Health } from '../health/health.ts'
import { refuseExposure } from './exposure.ts'
import { type CreateNodeOptions, nodeOptions } from './options.ts'

/** Functions that close what was opened. They are called in reverse order. */
export type Closers = (() => void | Promise<void>)[]

export type Opened = Awaited<ReturnType<typeof openNode>>

export async function openNode(options: CreateNodeOptions, closers: Closers) {
  const destinations = destinationsOf(options.webhooks)
  const settings = { ...nodeOptions(options), ...settingsOf(destinations) }
  // A wrong setting is refused before anything is opened.
  const audience = new Audience(clusterSettings(options))
  refuseExposure(options)
  const { data, privateKey } = options
  const given = privateKey === undefined ? undefined : identityFromKey(privateKey)
  if (data !== undefined) prepareDataFolder(data)
  const hadKey = hasFile(data, 'identity.key')
  // Whether the node may have run under the same id before, with a database that is gone.
  const isWiped = (given !== undefined || hadKey) && !hasFile(data, 'halley.mdb')
  const identity = await identityOf(data, given)
  const counters = new Counters()
  const health = new Health(
    new DiskHealth(options.data, counters.timings),
    guarded(options.log ?? (() => {}))
  )
  const provider = await providerOf(options, health)
  closers.push(() => provider?.close())
  health.provider = provider
  const unwatched = await storageOf(options, identity, health).catch(
    async (error: { code?: string }) => {
      // The database belongs to another node, so remove the key file that this start has just
      // created. It would keep the right key from being accepted.
      if (data !== undefined && !hadKey && error.code === 'FOLDER_OF_ANOTHER_NODE')
        await rm(join(data, 'identity.key'))
      throw error
    }
  )
  const diskWatchdog = new DiskWatchdog(unwatched)
  const storage = health.disk.watched(diskWatchdog.storage)
  for (const address of options.announce ?? [])
    if (UNDIALABLE.test(address))
      health.log({
        ...ANNOUNCE_UNDIALABLE,
        message: `no peer can dial the announced address ${address}`
      })
  for (const sender of new Set([...destinations.values()].flatMap(({ classes }) => classes)))
    for (const message of closedPaths(destinations, sender))
      health.log({ level: 'warn', event: 'destination-closed', message })
  closers.push(() => storage.close())
  if (isWiped && hadKey)
    health.log({
      ...DATABASE_MISSING,
      message: `this node starts empty: ${data} has its identity.key, but no halley.mdb`
    })
  if (isWiped) await markForgetful(storage)
  const storedRing = readMembership(storage, () => counters.add('corruptMemberships'))
  const onUnwritten = (): void => counters.add('addressBookFailures')
  const versionsFile = new VersionsFile(storage, onUnwritten)
  // Copies of always-writable objects, and memberships of the Raft groups of ordered objects.
  const countHeld = (): number => storage.count('record') + membersOn(orderDisk(storage))
  const heldCount = countHeld()
  checkRingStatus(identity.id, storedRing, settings, options.rejoin === true, heldCount)
  if (settings.isVisitor && heldCount > 0)
    throw new HalleyError(
      'PLACEMENT_INVALID',
      'this data folder holds objects, which a visitor would withhold from the network; give the visitor an empty one'
    )
  const addressBook = new AddressBook(storage, onUnwritten)
  refuseExposure(options, [...addressBook.nodes.values()].flat())
  // Only its bootstrap addresses tell a node that has lost its database that there are others,
  // which may have groups.
  const known = (isWiped ? byNode(options.bootstrap ?? []) : addressBook.nodes).keys()
  const electorate = new ElectorateFile(storage, [...known], onUnwritten)
  return {
    options,
    settings,
    destinations,
    audience,
    identity,
    counters,
    health,
    provider,
    storage,
    diskWatchdog,
    onUnwritten,
    storedRing,
    versionsFile,
    addressBook,
    electorate,
    countHeld,
    heldCount
  }
}

/**
 * The node's identity.
 * @param given the one that the program has passed. A data folder keeps it too, so that the
 *   commands can open that folder
 */
async function identityOf(
  data: string | undefined,
  given: Identity | undefined
): Promise<Identity> {
  if (data === undefined) return given ?? createIdentity()
  const stored = await loadOrCreateIdentity(join(data, 'identity.key'), given)
  if (given === undefined || given.id === stored.id) return stored
  throw new HalleyError(
    'FOLDER_OF_ANOTHER_NODE',
    `the data folder ${data} belongs to the node ${stored.id}, but privateKey is the key of ${given.id}; leave out privateKey, or name another folder`,
    { owner: stored.id, expected: given.id }
  )
}

async function providerOf(
  options: CreateNodeOptions,
  { log }: Health
): Promise<Provider | undefined> {
  if ((options.jwtKeys ?? options.jwtIssuer ?? options.jwtAudience) === undefined) return undefined
  // Loaded on demand, so that other nodes never load jose.
  const { Provider } = await import('../auth/sign-in/provider.ts')
  return Provider.open(options, log)
}

/**
 * Matches "any address" (0.0.0.0, ::) and "any port" (0). A node can listen on these, but no peer
 * can dial them.
 */
const UNDIALABLE = /^\s*\/ip(4\/0\.0\.0\.0|6\/::)\/|\/tcp\/0(\/|\s*$)/

const ANNOUNCE_UNDIALABLE = {
  level: 'warn',
  event: 'announce-undialable',
  remedy: 'Announce the address and the port at which others reach this node'
} as const

const DATABASE_MISSING = {
  level: 'warn',
  event: 'database-missing',
  remedy:
    'If you have the database, stop the node and put it back. Otherwise other nodes fill this one, or "halley restore" does'
} as const

async function storageOf(
  { data, refill = false, compact = false, moved = false }: CreateNodeOptions,
  { id }: Identity,
  { log }: Health
): Promise<Storage> {
  if (data === undefined) return createMemoryStorage({ actor: randomBytes(8).toString('hex') })
  // Drops all that a copied database may have out of date. The option `moved` skips this, unless
  // the copy is known to be older than the node's last state (`isOlder`), as a backup of a running
  // node is.
  const whenCopied = async (storage: Storage, isOlder: boolean): Promise<void> => {
    if (moved && !isOlder) return
    await dropLocals(storage, log)
    await forgetMaker(storage, id)
    await forgetOutages(storage)
    await markForgetful(storage)
    if ((await dropMembers(storage)) > 0) log(MEMBERS_DROPPED)
  }
  const storage = await openLmdbStorage({
    folder: data,
    nodeId: id,
    replaceDamaged: refill,
    compact,
    vital: REQUIRED_NOTES,
    whenCopied
  })
  return witnessed(storage, {
    folder: data,
    whenCopied: (isOlder) => whenCopied(storage, isOlder),
    onFailure: ({ message }) => log({ ...WITNESS_FAILED, cause: message })
  }).catch(async (error: unknown) => {
    await storage.close()
    throw error
  })
}

const WITNESS_FAILED = {
  level: 'warn',
  event: 'witness-failed',
  message:
    'the file halley.witness-… cannot be renamed, so an older copy that is written over the data folder may go unnoticed',
  remedy: 'Let the node create and rename files in its data folder'
} as const

const MEMBERS_DROPPED = {
  level: 'warn',
  event: 'seats-dropped',
  message:
    'this node gave up its memberships of the groups of ordered objects, and joins them as a newcomer',
  cause: 'the data folder is a backup or a copy, so it may have forgotten votes and writes',
  remedy:
    'The other members fill it again. Only if most of them are gone for good, see "halley recover", which can lose acknowledged writes. To move a stopped node and keep its memberships, start it with --moved the first time'
} as const
