// The console's Network section: the health of replicas, the nodes in the key space, and the route
// of a request. `name` is the chosen key, with a mark in front if it is ordered (keys.ts), or
// empty.
import { steadyMs } from '@halley/clock'
import { drawKeySpace, type KeySpace } from '@halley/drawing'
import { noticesOf } from '@halley/node/problems'
import type { GroupView, HealthView } from 'halley'
import { useEffect, useState } from 'preact/hooks'
import { type Access, type ApiError, type Json, may, objectPath, read } from './api.ts'
import { Button, Form, Input, OrderedBox } from './controls.tsx'
import { Groups } from './groups.tsx'
import { FIXED, goTo, type Loaded, linkTo, useLoaded, useRequest } from './hooks.ts'
import { bareKey, isOrdered, keyIn } from './keys.ts'
import { inspect } from './object-state.ts'
import { Card, Drawing, KeyName, Loading, NodeName, Problem, WideTable } from './parts.tsx'
import { keyPosition, nodePosition } from './positions.ts'
import { ailmentOf, problemsOf } from './problems.ts'
import { grouped, plural, printable, shortId, withShortIds } from './text.ts'

const REFRESH_MS = 5_000

/** Nodes in the table. */
const LISTED = 100

interface Member {
  readonly id: string
  readonly isUp: boolean
  /** What is wrong with a node that is running. */
  readonly ailment?: string
  readonly connected?: boolean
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
  // The health is loaded again as soon as a node has stopped or returned, because the last report
  // is then out of date.
  const down = seen.value?.members.filter(({ isUp }) => !isUp).map(({ id }) => id)
  const health = useLoaded(
    async () => down && read<HealthView>('/v1/health'),
    [access.right, down?.toSorted()],
    2 * REFRESH_MS
  )
  const name = useChosenKey(access, chosen)
  const copies = useLoaded(
    async () => (name === '' ? undefined : await inspect(name, access)),
    [name],
    REFRESH_MS
  )
  const get = useRequest(async (): Promise<TracedLookup> => {
    const start = steadyMs()
    const { coordinator, usage } = await read(objectPath(name))
    return { coordinator, ms: steadyMs() - start, instructions: usage.instructions }
  })
  // The route is hidden during a get, so that the drawing plays its hops again.
  const traced = get.isSending ? undefined : get.result
  useEffect(get.clear, [name])
  if (seen.value === undefined) return <Loading error={seen.error} />
  const { status } = seen.value
  const members = seen.value.members.map((member) => withHealth(member, health))
  const holders = copies.value?.holders ?? []
  const groups: readonly GroupView[] = health.previous?.groups ?? []
  // Only then are the copies on the nodes nearest to the key, so that its position means something.
  const isByDistance = status.placement === 'xor' && !isOrdered(name)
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
        health={health.value}
        error={health.error}
        isStale={health.isStale || seen.isStale}
        status={status}
        members={members}
      />
      <div class="columns even">
        <Card title="Key space">
          <Drawing drawn={drawKeySpace(space)} />
          <p class="quiet legend">
            <i class="dot filled" /> holds a copy <i class="dot" /> another node{' '}
            <i class="dot sick" /> sick <i class="dot down" /> down
          </p>
        </Card>
        <div>
          <Card title="Locate a key">
            <KeyForm name={name} chosen={chosen} />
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
                      {isByDistance &&
                        `, on the ${holders.length === 1 ? 'node' : 'nodes'} nearest to the key by XOR distance, which has nothing to do with location`}
                      .
                    </>
                  )}
                </p>
                {copies.value !== undefined && may(access, 'read') && (
                  <Button class="primary" disabled={get.isSending} onClick={get.send}>
                    Send a get
                  </Button>
                )}
              </>
            )}
            <div aria-live="polite">
              <Problem error={get.error} />
              {traced !== undefined && <RequestRoute {...traced} status={status} name={name} />}
            </div>
          </Card>
          <Nodes members={members} self={status.id} holders={holders} groups={groups} />
          {groups.length > 0 && <Groups groups={groups} />}
        </div>
      </div>
    </>
  )
}

/**
 * The form in which the user enters a key. It shows `name` only until the user types, because the
 * page may choose a key by itself later (`useChosenKey`), which must not replace the input.
 */
function KeyForm({ name, chosen }: { readonly name: string; readonly chosen: string }) {
  const [typed, setTyped] = useState<string>()
  useEffect(() => setTyped(undefined), [chosen])
  const shown = typed ?? name
  return (
    <Form class="row" onSubmit={() => goTo(linkTo('network', shown))}>
      <Input
        aria-label="Key"
        placeholder="Key"
        value={bareKey(shown)}
        onText={(text) => setTyped(keyIn(isOrdered(shown), text))}
      />
      <OrderedBox
        checked={isOrdered(shown)}
        onChange={(is) => setTyped(keyIn(is, bareKey(shown)))}
      />
      <button type="submit">Show</button>
    </Form>
  )
}

/** The key in the URL, or else the object that was written last. */
function useChosenKey(access: Access, chosen: string): string {
  const { value } = useLoaded(
    async () => {
      if (chosen !== '' || !may(access, 'operate')) return ''
      const { keys } = await read('/v1/keys')
      return keys.toSorted((a: Json, b: Json) => b.writtenAt - a.writtenAt)[0]?.key ?? ''
    },
    [chosen],
    undefined,
    FIXED
  )
  return chosen === '' ? (value ?? '') : chosen
}

async function loadNodes(): Promise<NetworkState> {
  const [status, known] = await Promise.all([read('/v1/status'), read('/v1/peers')])
  const peers = new Map<string, Json>(known.peers.map((peer: Json) => [peer.id, peer]))
  if (status.placement === 'ring') {
    const { members } = await read('/v1/ring')
    const joined = members.filter(({ status }: Json) => status === 'joined')
    return {
      status,
      // A ring member owns partitions everywhere and has no single position, so members are spaced
      // evenly around the circle.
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

/**
 * Adds to a member what the health report says about it, so that the table of nodes agrees with the
 * banner.
 */
function withHealth(member: Member, health: Loaded<HealthView | undefined>): Member {
  // A member that counts as down but is still connected may only be sick: a node whose disk hangs
  // is taken for down whenever a write times out.
  const ailment =
    member.isUp || member.connected ? ailmentOf(member.id, health.previous) : undefined
  if (ailment !== undefined) return { ...member, isUp: true, ailment }
  // The report may also know that a node is down while this node's list still has it as up.
  const missed = health.value?.problems.find(({ kind }) => kind === 'node-down')
  return missed?.nodes.includes(member.id) ? { ...member, isUp: false } : member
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
  const rest = holders
    .filter((holder) => holder !== coordinator)
    .map((to) => ({ from: coordinator, to }))
  return [...first, ...rest]
}

function Health(
  props: NetworkState & {
    readonly health: HealthView | undefined
    readonly error: ApiError | undefined
    readonly isStale: boolean
  }
) {
  const { health, error, isStale, members, status } = props
  const { quorum } = status
  if (health === undefined && error !== undefined) return <Problem error={error} />
  if (isStale)
    return (
      <section class="health" aria-label="Health">
        <p class="sentence">
          The health of the cluster is unknown, because this node does not report it.
        </p>
        <p>Do not stop any node until you have checked the console of another node.</p>
      </section>
    )
  if (health === undefined)
    return (
      <section class="health checking" aria-label="Health">
        <p class="sentence">Checking the health of the cluster…</p>
        <p>Do not stop a node until that is done.</p>
      </section>
    )
  const { isWell, headline, warnings, remedies, againstStop } = problemsOf(health)
  const { beforeStop } = health
  return (
    <section class={isWell ? 'health good' : 'health'} aria-label="Health">
      <p class="sentence">{capital(withShortIds(headline))}.</p>
      <ul>
        {warnings.map((warning) => (
          <li key={warning}>{capital(withShortIds(warning))}.</li>
        ))}
      </ul>
      {remedies.map((remedy) => (
        <p key={remedy}>{remedy}.</p>
      ))}
      {noticesOf(health).map((notice) => (
        <p key={notice}>{capital(printable(notice))}.</p>
      ))}
      <p class="quiet">
        The cluster has {plural(members.filter(({ isUp }) => isUp).length, 'running node')}, and by
        default keeps {quorum.n === 1 ? 'one copy' : `${quorum.n} copies`} of each object.{' '}
        {beforeStop.length === 0
          ? 'One node may be stopped safely now.'
          : `Do not stop a node now${againstStop.length === 0 ? '' : `: ${withShortIds(againstStop.join('; '))}`}.`}
      </p>
    </section>
  )
}

function capital(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}

function RequestRoute(props: TracedLookup & { readonly status: Json; readonly name: string }) {
  const { coordinator, ms, instructions, status, name } = props
  const { id: self, quorum } = status
  return (
    <ol class="way">
      <li>
        Your browser sent the request to this node, <NodeName id={self} />.
      </li>
      {coordinator !== self && (
        <li>
          This node forwarded the request to <NodeName id={coordinator} />, which coordinates the
          object.
        </li>
      )}
      <li>
        <NodeName id={coordinator} />{' '}
        {isOrdered(name)
          ? 'confirmed with a majority that it leads the group'
          : `read ${quorum.r === 1 ? 'one copy' : `${quorum.r} copies`}`}
        {instructions > 0 && ` and ran onGet, which used ${grouped(instructions)} instructions`}.
      </li>
      <li>The request took {ms < 10 ? ms.toFixed(1) : grouped(ms)} ms.</li>
    </ol>
  )
}

/** How many of its Raft groups the node leads: `leads 2 of 5`. */
function seatsOf(id: string, groups: readonly GroupView[]): string {
  const own = groups.filter(({ members }) => members.some(({ node }) => node === id))
  return own.length === 0
    ? ''
    : `leads ${own.filter(({ leader }) => leader === id).length} of ${own.length}`
}

/** The first address. It unfolds to all of them, in the form that `--bootstrap` takes. */
function Addresses({ id, addresses }: Pick<Member, 'id' | 'addresses'>) {
  const suffix = `/p2p/${id}`
  const bare = addresses.map((one) =>
    printable(one.endsWith(suffix) ? one.slice(0, -suffix.length) : one)
  )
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
  readonly groups: readonly GroupView[]
}) {
  const { members, self, holders, groups } = props
  const heads = ['Node and address', 'State', 'Round trip', 'Version', 'Copy']
  if (groups.length > 0) heads.push('Groups')
  return (
    <Card title={plural(members.length, 'node')}>
      <WideTable heads={heads}>
        {members
          .slice(0, LISTED)
          .map(({ id, isUp, ailment, rttMs, version, relayed, addresses }) => (
            <tr key={id}>
              <th scope="row">
                <NodeName id={id} self={self} />
                <Addresses id={id} addresses={addresses} />
              </th>
              {ailment === undefined ? (
                <td class={isUp ? '' : 'down'}>
                  {isUp ? (relayed ? 'up, by relay' : 'up') : 'down'}
                </td>
              ) : (
                <td class="sick">sick: {ailment}</td>
              )}
              <td>{rttMs === undefined ? '' : `${rttMs.toFixed(1)} ms`}</td>
              <td>{version}</td>
              <td>{holders.includes(id) && 'yes'}</td>
              {groups.length > 0 && <td>{seatsOf(id, groups)}</td>}
            </tr>
          ))}
      </WideTable>
      {members.length > LISTED && (
        <p class="quiet">
          Only the first {LISTED} nodes are shown. Run <code>halley peers</code> to list them all.
        </p>
      )}
    </Card>
  )
}
