// The console's Network section: the health of replicas, the nodes in the key space, and the route of a request. `name` is the
// chosen key, with a mark in front if it is ordered (keys.ts), or empty.
import { steadyMs } from '@halley/clock'
import { drawKeySpace, type KeySpace } from '@halley/drawing'
import { useEffect, useState } from 'preact/hooks'
import { type Access, type ApiError, ask, type Json, may, objectPath } from './api.ts'
import { type Group, Groups } from './groups.tsx'
import { linkTo, useLoaded } from './hooks.ts'
import { bareKey, isOrdered, keyOfForm } from './keys.ts'
import { Card, Drawing, Form, Heads, KeyName, NodeName, OrderedBox, Problem } from './parts.tsx'
import { keyPosition, nodePosition } from './positions.ts'
import { grouped, plural, printable, shortId, withShortIds } from './text.ts'

const REFRESH_MS = 5_000

/** Nodes in the table. */
const LISTED = 100

interface Member {
  readonly id: string
  readonly isUp: boolean
  readonly position: number
  readonly addresses: readonly string[]
  readonly rttMs?: number
  readonly version?: string
  readonly relayed?: boolean
}

interface NetworkState {
  readonly status: Json
  readonly members: readonly Member[]
}

/** The result of a get that the user traced. */
interface TracedLookup {
  readonly coordinator: string
  readonly ms: number
  readonly instructions: number
}

export function Network({ access, chosen }: { readonly access: Access; readonly chosen: string }) {
  const seen = useLoaded(loadNodes, [access.right], REFRESH_MS)
  const health = useLoaded(() => ask('GET', '/v1/health'), [access.right], 2 * REFRESH_MS)
  const name = useChosenKey(access, chosen)
  const copies = useLoaded(
    async () => (name === '' ? undefined : (await ask('GET', objectPath(name, '/inspect'))).body),
    [name],
    REFRESH_MS
  )
  const [traced, setTraced] = useState<TracedLookup>()
  const [error, setError] = useState<ApiError>()
  // Clear the result when the key changes.
  useEffect(() => {
    setTraced(undefined)
    setError(undefined)
  }, [name])
  if (seen.value === undefined)
    return seen.error === undefined ? <p class="empty">Loading…</p> : <Problem error={seen.error} />
  const { status, members } = seen.value
  const holders: string[] = (copies.value?.replicas ?? [])
    .filter(({ versions = [] }: Json) => versions.length > 0)
    .map(({ node }: Json) => node)
  const groups: readonly Group[] = health.value?.body.groups ?? []
  const isByDistance = status.placement === 'xor' && !isOrdered(name)
  const follow = async () => {
    setTraced(undefined)
    const start = steadyMs()
    try {
      const { body } = await ask('GET', objectPath(name))
      const { coordinator, usage } = body
      setTraced({ coordinator, ms: steadyMs() - start, instructions: usage.instructions })
      setError(undefined)
    } catch (thrown) {
      setError(thrown as ApiError)
    }
  }
  const space: KeySpace = {
    nodes: members.map((member) => ({ ...member, name: nameOf(member.id, status.id) })),
    ...(name !== '' && {
      key: {
        name: printable(bareKey(name)),
        holders,
        ...(isByDistance && { position: keyPosition(name) })
      }
    }),
    hops: traced === undefined ? [] : hopsOf(status.id, traced.coordinator, holders)
  }
  return (
    <>
      <h1>Network</h1>
      <Health
        health={health.value?.body}
        isRing={status.placement === 'ring'}
        error={health.error}
        members={members}
        quorum={status.quorum}
      />
      <div class="columns even">
        <Card title="Key space">
          <Drawing drawn={drawKeySpace(space)} />
          <p class="quiet legend">
            <i class="dot filled" /> holds a copy <i class="dot" /> another node <i class="dot down" /> down
          </p>
        </Card>
        <div>
          <Card title="Follow a key">
            <Form
              class="row"
              onSubmit={(form) => {
                location.hash = linkTo('network', keyOfForm(form))
              }}
            >
              <input
                key={name}
                name="key"
                aria-label="Key"
                defaultValue={bareKey(name)}
                placeholder="Key"
                spellcheck={false}
              />
              <OrderedBox key={`space of ${name}`} defaultChecked={isOrdered(name)} />
              <button type="submit">Show</button>
            </Form>
            {name !== '' && (
              <>
                <p>
                  {copies.error?.code === 'NOT_FOUND' ? (
                    <>
                      There is no object under <KeyName name={name} />.
                    </>
                  ) : copies.value === undefined ? (
                    printable(copies.error?.message ?? 'Loading…')
                  ) : (
                    <>
                      <a href={linkTo('objects', name)}>
                        <KeyName name={name} />
                      </a>{' '}
                      has {holders.length === 1 ? 'one copy' : `${holders.length} copies`}
                      {isByDistance && `, at the ${holders.length === 1 ? 'node' : 'nodes'} nearest to it`}.
                    </>
                  )}
                </p>
                {copies.error === undefined && may(access, 'read') && (
                  <button type="button" class="primary" onClick={() => void follow()}>
                    Send a get
                  </button>
                )}
              </>
            )}
            <div aria-live="polite">
              <Problem error={error} />
              {traced !== undefined && (
                <RequestRoute
                  traced={traced}
                  self={status.id}
                  quorum={status.quorum}
                  isOrdered={isOrdered(name)}
                />
              )}
            </div>
          </Card>
          <Nodes members={members} self={status.id} holders={holders} groups={groups} />
          {groups.length > 0 && <Groups groups={groups} />}
        </div>
      </div>
    </>
  )
}

/** The key in the URL, or else the object that was written last. */
function useChosenKey(access: Access, chosen: string): string {
  const { value } = useLoaded(async () => {
    if (chosen !== '' || !may(access, 'operate')) return ''
    const { keys } = (await ask('GET', '/v1/keys')).body
    return keys.toSorted((a: Json, b: Json) => b.writtenAt - a.writtenAt)[0]?.key ?? ''
  }, [chosen])
  return chosen === '' ? (value ?? '') : chosen
}

async function loadNodes(): Promise<NetworkState> {
  const [{ body: status }, { body }] = await Promise.all([ask('GET', '/v1/status'), ask('GET', '/v1/peers')])
  const peers = new Map<string, Json>(body.peers.map((peer: Json) => [peer.id, peer]))
  if (status.placement === 'ring') {
    const { members } = (await ask('GET', '/v1/ring')).body
    const joined = members.filter(({ status }: Json) => status === 'joined')
    return {
      status,
      // A ring member owns partitions everywhere and has no single position, so members are spaced evenly around the circle.
      members: joined.map(({ id, up, version, self, addresses }: Json, at: number) => ({
        ...peers.get(id),
        id,
        addresses,
        isUp: up || self,
        position: at / joined.length,
        version
      }))
    }
  }
  const self = {
    id: status.id,
    addresses: status.addresses,
    connected: true,
    version: status.programs.version
  }
  return {
    status,
    members: [self, ...peers.values()].map((peer: Json) => ({
      ...peer,
      isUp: peer.connected,
      position: nodePosition(peer.id)
    }))
  }
}

function nameOf(id: string, self: string): string {
  return id === self ? `${shortId(id)} (here)` : shortId(id)
}

/** From the asked node to the coordinator, and from there to the copies. */
function hopsOf(
  self: string,
  coordinator: string,
  holders: readonly string[]
): NonNullable<KeySpace['hops']> {
  const first = self === coordinator ? [] : [{ from: self, to: coordinator }]
  const rest = holders.filter((holder) => holder !== coordinator).map((to) => ({ from: coordinator, to }))
  return [...first, ...rest]
}

/** What to do about a node that is gone for good. */
const FOR_GOOD = 'If one never comes back, the others make new copies by themselves.'
const FOR_GOOD_IN_RING =
  'If one never comes back, remove it with halley leave and its id, and the others make new copies.'

interface HealthProps {
  readonly health: Json
  readonly isRing: boolean
  readonly error: ApiError | undefined
  readonly members: readonly Member[]
  readonly quorum: Json
}

function Health({ health, isRing, error, members, quorum }: HealthProps) {
  if (health === undefined) return <Problem error={error} />
  const { summary, copies, warnings, beforeStop, groups = [] } = health
  const isServing = groups.every(
    ({ state, members }: Group) => state === 'serving' && members.every((one) => one.state === 'current')
  )
  const hasMajorities = groups.every(({ state }: Group) => state !== 'lost')
  const isComplete = copies.short.every((count: number) => count === 0) && copies.unknown === 0 && isServing
  const down = members.filter(({ isUp }) => !isUp).length
  const sentence = isComplete ? 'All copies are where they belong.' : `${capital(summary)}.`
  return (
    <section class={isComplete ? 'health good' : 'health'} aria-label="Health">
      <p class="sentence">{sentence}</p>
      {/* The summary says what to do about a lost majority, which the nodes cannot repair. */}
      {!isComplete && hasMajorities && (
        <p>
          {copies.unknown > 0 || down > 0
            ? `Restart the nodes that are down. ${isRing ? FOR_GOOD_IN_RING : FOR_GOOD}`
            : 'The nodes are making new copies by themselves. There is nothing to do.'}
        </p>
      )}
      <ul>
        {warnings.map((warning: string) => (
          <li key={warning}>{capital(withShortIds(warning))}.</li>
        ))}
      </ul>
      <p class="quiet">
        {plural(members.length - down, 'node')} up{down > 0 && `, ${down} down`}.{' '}
        {quorum.n === 1 ? 'One copy' : `${quorum.n} copies`} of each object, unless an always-writable one
        chooses.{' '}
        {beforeStop.length === 0
          ? 'Another node may be stopped now.'
          : `Stop no other node now: ${withShortIds(beforeStop.join('; '))}.`}
      </p>
    </section>
  )
}

function capital(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}

function RequestRoute(props: {
  readonly traced: TracedLookup
  readonly self: string
  readonly quorum: Json
  readonly isOrdered: boolean
}) {
  const { traced, self, quorum } = props
  const { coordinator, ms, instructions } = traced
  return (
    <ol class="way">
      <li>
        Your browser asked <NodeName id={self} />, this node.
      </li>
      {coordinator !== self && (
        <li>
          It passed the get on to <NodeName id={coordinator} />, which coordinates the object.
        </li>
      )}
      <li>
        <NodeName id={coordinator} />{' '}
        {props.isOrdered
          ? 'confirmed with a majority that it leads the group'
          : `compared ${quorum.r === 1 ? 'one copy' : `${quorum.r} copies`}`}
        {instructions > 0 && ` and ran onGet, in ${grouped(instructions)} instructions`}.
      </li>
      <li>The answer took {ms < 10 ? ms.toFixed(1) : grouped(ms)} ms.</li>
    </ol>
  )
}

/** How many of its Raft groups the node leads: `leads 2 of 5`. */
function seatsOf(id: string, groups: readonly Group[]): string {
  const own = groups.filter(({ members }) => members.some(({ node }) => node === id))
  return own.length === 0 ? '' : `leads ${own.filter(({ leader }) => leader === id).length} of ${own.length}`
}

/** The first address. It unfolds to all of them, in the form that `--bootstrap` takes. */
function Addresses({ id, addresses }: Pick<Member, 'id' | 'addresses'>) {
  const suffix = `/p2p/${id}`
  const bare = addresses.map((one) => printable(one.endsWith(suffix) ? one.slice(0, -suffix.length) : one))
  if (bare[0] === undefined) return <p class="quiet">no known address</p>
  return (
    <details class="addresses">
      <summary>
        {withShortIds(bare[0])}
        {bare.length > 1 && ` and ${bare.length - 1} more`}
      </summary>
      {bare.map((one) => (
        <p class="address" key={one}>
          {one + suffix}
        </p>
      ))}
    </details>
  )
}

function Nodes(props: {
  readonly members: readonly Member[]
  readonly self: string
  readonly holders: readonly string[]
  readonly groups: readonly Group[]
}) {
  const { members, self, holders, groups } = props
  return (
    <Card title={plural(members.length, 'node')}>
      <div class="scroll">
        <table>
          <Heads
            names={[
              'Node and address',
              'State',
              'Round trip',
              'Version',
              'Copy',
              ...(groups.length > 0 ? ['Groups'] : [])
            ]}
          />
          <tbody>
            {members.slice(0, LISTED).map(({ id, isUp, rttMs, version, relayed, addresses }) => (
              <tr key={id}>
                <th scope="row">
                  <NodeName id={id} self={self} />
                  <Addresses id={id} addresses={addresses} />
                </th>
                <td class={isUp ? '' : 'down'}>{isUp ? (relayed ? 'up, by relay' : 'up') : 'down'}</td>
                <td>{rttMs === undefined ? '' : `${rttMs.toFixed(1)} ms`}</td>
                <td>{version}</td>
                <td>{holders.includes(id) && 'yes'}</td>
                {groups.length > 0 && <td>{seatsOf(id, groups)}</td>}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {members.length > LISTED && (
        <p class="quiet">The first {LISTED} are listed. halley peers lists them all.</p>
      )}
    </Card>
  )
}
