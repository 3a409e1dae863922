// The console's Tracker section: the swarms and the policy of the network's BitTorrent trackers.
import { type Access, ask, may } from './api.ts'
import { useLoaded } from './hooks.ts'
import { Card, Heads, Problem } from './parts.tsx'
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
  const { value, error } = useLoaded(async () => (await ask('GET', '/v1/tracker')).body, [], REFRESH_MS, {
    isCostly: true
  })
  const { settings } = value ?? {}
  return (
    <>
      <h1>The trackers of the whole network</h1>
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
                Interval: `${grouped(settings.interval)} s`,
                DHT: settings.joinDht ? 'serves the same swarms' : 'has its own swarms',
                'Full scrape': settings.fullScrape ? 'on' : 'off'
              }}
            />
          </div>
          {may(access, 'operate') ? (
            <Busiest />
          ) : (
            <p class="quiet">The busiest swarms need the right “operate”.</p>
          )}
        </div>
      )}
    </>
  )
}

function Facts({
  title,
  facts
}: {
  readonly title: string
  readonly facts: Readonly<Record<string, string>>
}) {
  return (
    <Card title={title}>
      <table>
        <tbody>
          {Object.entries(facts).map(([name, text]) => (
            <tr key={name}>
              <th scope="row">{name}</th>
              <td>{text}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </Card>
  )
}

function Busiest() {
  const load = async () => (await ask('GET', '/v1/tracker/swarms')).body.swarms as Swarm[]
  const { value: swarms = [], error } = useLoaded(load, [], REFRESH_MS, { isCostly: true })
  return (
    <Card title="Busiest swarms">
      <Problem error={error} />
      {swarms.length === 0 ? (
        <p class="empty">No swarm has peers.</p>
      ) : (
        <div class="scroll">
          <table>
            <Heads names={['Info-hash', 'Seeds', 'Leechers', 'Completed']} />
            <tbody>
              {swarms.map(({ infoHash, seeds, leechers, completed }) => (
                <tr key={infoHash}>
                  <th scope="row">
                    <code>{infoHash}</code>
                  </th>
                  <td>{grouped(seeds)}</td>
                  <td>{grouped(leechers)}</td>
                  <td>{grouped(completed)}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </Card>
  )
}
