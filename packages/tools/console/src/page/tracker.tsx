// The console's Tracker section: the swarms and the policy of the network's BitTorrent trackers.
import { type Access, may } from './api.ts'
import { COSTLY, useRead } from './hooks.ts'
import { Card, Problem, Row, Table, WideTable } from './parts.tsx'
import { grouped } from './text.ts'

const REFRESH_MS = 3_000

/** A swarm, as `GET /v1/tracker/swarms` describes it. */
interface Swarm {
  readonly infoHash: string
  readonly seeds: number
  readonly leechers: number
  readonly completed: number
}

export function Tracker({ access }: { readonly access: Access }) {
  const { value, error } = useRead('/v1/tracker', REFRESH_MS, COSTLY)
  const { settings } = value ?? {}
  return (
    <>
      <h1>All trackers in the network</h1>
      <Problem error={error} />
      {settings !== undefined && (
        <div class="stack">
          <div class="charts">
            <Facts
              title="Now"
              facts={{
                Swarms: grouped(value.swarms),
                Seeds: grouped(value.seeds),
                Leechers: grouped(value.leechers)
              }}
            />
            <Facts
              title="Policy"
              facts={{
                Clients: settings.private ? `only with a key (${grouped(value.keys)} valid)` : 'anybody',
                Torrents: `${settings.allowedOnly ? `${grouped(value.allowed)} allowed` : 'all'}, ${grouped(value.denied)} denied`,
                Interval: `${grouped(settings.interval)} s${settings.varyInterval ? ' ± 10 %' : ''}`,
                DHT: settings.joinDht ? 'serves the same swarms' : 'has its own swarms',
                'Full scrape': settings.fullScrape ? 'on' : 'off'
              }}
            />
          </div>
          {may(access, 'operate') ? (
            <Busiest />
          ) : (
            <p class="quiet">To see the busiest swarms, you need a token with the scope “operate”.</p>
          )}
        </div>
      )}
    </>
  )
}

function Facts({ title, facts }: { title: string; facts: Readonly<Record<string, string>> }) {
  return (
    <Card title={title}>
      <Table>
        {Object.entries(facts).map(([name, text]) => (
          <Row key={name} head={name}>
            <td>{text}</td>
          </Row>
        ))}
      </Table>
    </Card>
  )
}

function Busiest() {
  const { value, error } = useRead<{ swarms: Swarm[] }>('/v1/tracker/swarms', REFRESH_MS, COSTLY)
  const swarms = value?.swarms ?? []
  return (
    <Card title="Busiest swarms">
      <Problem error={error} />
      {swarms.length === 0 ? (
        <p class="empty">No swarm has peers.</p>
      ) : (
        <WideTable heads={['Info-hash', 'Seeds', 'Leechers', 'Completed']}>
          {swarms.map(({ infoHash, seeds, leechers, completed }) => (
            <Row key={infoHash} head={<code>{infoHash}</code>}>
              <td>{grouped(seeds)}</td>
              <td>{grouped(leechers)}</td>
              <td>{grouped(completed)}</td>
            </Row>
          ))}
        </WideTable>
      )}
    </Card>
  )
}
