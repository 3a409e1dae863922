// The swarms in the console's Tracker section: their list, and the peers of one.
import { useState } from 'preact/hooks'
import { read, segmentOf } from './api.ts'
import { Choice, Field, Form, Pager, Submit } from './controls.tsx'
import { COSTLY, goTo, linkTo, useLoaded, useRead } from './hooks.ts'
import { Card, Loading, Name, Problem, Row, WideTable } from './parts.tsx'
import { grouped, relative } from './text.ts'

const REFRESH_MS = 5_000
const PER_PAGE = 50

const SOURCES = { tracker: 'trackers', dht: 'DHT' } as const

/** The answer of `GET /v1/tracker/swarms`. */
interface SwarmsPage {
  readonly swarms: readonly {
    readonly infoHash: string
    readonly seeds: number
    readonly leechers: number
    readonly completed: number
    readonly source: keyof typeof SOURCES
    readonly refused?: string
  }[]
  readonly next?: string
  readonly partial?: true
}

/** The answer of `GET /v1/tracker/swarms/{infoHash}/peers`. */
interface PeersPage {
  readonly peers: readonly {
    readonly source: keyof typeof SOURCES
    readonly ip?: string
    readonly port?: number
    readonly seed: boolean
    readonly client?: string
    readonly peerId?: string
    readonly announcedAt?: number
  }[]
  readonly next?: string
}

export function Swarms() {
  const [which, setWhich] = useState('Busiest')
  const [cursors, setCursors] = useState<readonly string[]>([])
  const isAll = which === 'All'
  const after = cursors.at(-1)
  const { value, error } = useLoaded(
    () => (isAll ? readPage(after) : read<SwarmsPage>('/v1/tracker/swarms')),
    [isAll, after],
    // The list of all swarms is not polled, because one page of it may take a pass over the whole
    // network.
    isAll ? undefined : REFRESH_MS,
    COSTLY
  )
  const isFirstPage = !isAll || after === undefined
  return (
    <Card
      title="Swarms"
      aside={
        <Choice legend="Swarms" names={['Busiest', 'All']} chosen={which} onChoose={setWhich} />
      }
    >
      <div class="stack">
        <Form
          class="row"
          onSubmit={(form) => goTo(linkTo('tracker', String(form.get('infoHash')).trim()))}
        >
          <Field label="Info-hash" name="infoHash" size={44} required isInline />
          <Submit>Show</Submit>
        </Form>
        {value === undefined ? <Loading error={error} /> : <Problem error={error} />}
        {value?.swarms.length === 0 && !value.partial && (
          <p class="empty">
            {isFirstPage ? 'No swarm has peers.' : 'There are no further swarms.'}
          </p>
        )}
        {value !== undefined && value.swarms.length > 0 && <SwarmTable swarms={value.swarms} />}
        {value?.partial && (
          <p class="quiet">
            <span class="badge">partial</span> Swarms in objects, such as those of the DHT, may be
            missing
            {isAll ? ', because nodes did not answer.' : ' from this ranking. “All” lists them.'}
          </p>
        )}
        {isAll && (
          <div class="row">
            <Pager cursors={cursors} next={value?.next} onTurn={setCursors} />
          </div>
        )}
      </div>
    </Card>
  )
}

/**
 * The next page of all swarms that has some. The node may send empty pages before the next swarm.
 */
async function readPage(after: string | undefined): Promise<SwarmsPage> {
  const page = await read<SwarmsPage>(`/v1/tracker/swarms?all=true&${pageQuery(after)}`)
  if (page.swarms.length > 0 || page.next === undefined) return page
  return { ...(page.partial && { partial: true }), ...(await readPage(page.next)) }
}

function pageQuery(after: string | undefined): string {
  return `limit=${PER_PAGE}${after === undefined ? '' : `&after=${after}`}`
}

function SwarmTable({ swarms }: Pick<SwarmsPage, 'swarms'>) {
  return (
    <WideTable heads={['Info-hash', 'Seeds', 'Leechers', 'Completed', 'Source']}>
      {swarms.map(({ infoHash, seeds, leechers, completed, source, refused }) => (
        <Row
          key={source + infoHash}
          head={
            <>
              <a href={linkTo('tracker', infoHash)}>
                <code>{infoHash}</code>
              </a>
              {refused !== undefined && <span class="badge warn">{refused}</span>}
            </>
          }
        >
          <td>{grouped(seeds)}</td>
          <td>{grouped(leechers)}</td>
          <td>{grouped(completed)}</td>
          <td>{SOURCES[source]}</td>
        </Row>
      ))}
    </WideTable>
  )
}

/** @param infoHash as the user has typed it */
export function Swarm({ infoHash }: { readonly infoHash: string }) {
  const path = `/v1/tracker/swarms?infoHash=${encodeURIComponent(infoHash)}`
  const { value, error } = useRead<SwarmsPage>(path, REFRESH_MS, COSTLY)
  return (
    <div class="stack">
      <Card title="Counts">
        {value === undefined ? <Loading error={error} /> : <SwarmTable swarms={value.swarms} />}
      </Card>
      {value !== undefined && <Peers key={infoHash} infoHash={infoHash} />}
    </div>
  )
}

function Peers({ infoHash }: { readonly infoHash: string }) {
  const [cursors, setCursors] = useState<readonly string[]>([])
  const path = `/v1/tracker/swarms/${segmentOf(infoHash)}/peers?${pageQuery(cursors.at(-1))}`
  const { value, error } = useRead<PeersPage>(path, REFRESH_MS, COSTLY)
  return (
    <Card title="Peers">
      <div class="stack">
        {value === undefined ? <Loading error={error} /> : <Problem error={error} />}
        {value?.peers.length === 0 && (
          <p class="empty">
            {cursors.length === 0 ? 'This swarm has no peers.' : 'There are no further peers.'}
          </p>
        )}
        {value !== undefined && value.peers.length > 0 && (
          <WideTable heads={['Address', 'State', 'Source', 'Client', 'Announced', 'Peer id']}>
            {value.peers.map(({ ip, port, seed, source, client, announcedAt, peerId = '' }) => (
              <Row
                key={`${source} ${ip} ${port} ${peerId}`}
                head={
                  ip === undefined ? (
                    'browser'
                  ) : (
                    <code>{`${ip.includes(':') ? `[${ip}]` : ip}:${port}`}</code>
                  )
                }
              >
                <td>{seed ? 'seed' : 'leecher'}</td>
                <td>{SOURCES[source]}</td>
                <td>{client}</td>
                <td>{announcedAt && relative(announcedAt)}</td>
                <td>
                  <Name text={peerId} />
                </td>
              </Row>
            ))}
          </WideTable>
        )}
        {(cursors.length > 0 || value?.next !== undefined) && (
          <div class="row">
            <Pager cursors={cursors} next={value?.next} onTurn={setCursors} />
          </div>
        )}
      </div>
    </Card>
  )
}
