// The console's Tracker section: the policy, the announcements and the swarms of the network's
// BitTorrent trackers.
import { useEffect, useState } from 'preact/hooks'
import { type Access, may } from './api.ts'
import type { Columns } from './chart.ts'
import { Choice } from './controls.tsx'
import { COSTLY, linkTo, useRead, useWidget } from './hooks.ts'
import { Card, Loading, Problem, Row, Table } from './parts.tsx'
import { grouped } from './text.ts'
import { Swarm, Swarms } from './tracker-swarms.tsx'

const REFRESH_MS = 3_000

type Series = Readonly<Record<string, readonly number[]>>

/** The answer of `GET /v1/tracker/announcements`. */
interface History extends Readonly<Record<'protocols' | 'ipVersions' | 'clients', Series>> {
  readonly intervalMs: number
  readonly at: readonly number[]
}

const NEEDS_SCOPE = (
  <p class="quiet">To see swarms and their peers, you need a token with the scope “operate”.</p>
)

/** @param chosen the info-hash of the swarm to show, or empty */
export function Tracker({ access, chosen }: { readonly access: Access; readonly chosen: string }) {
  if (chosen === '') return <Overview access={access} />
  return (
    <>
      <h1>
        <a href={linkTo('tracker')}>All trackers</a> › Swarm
      </h1>
      {may(access, 'operate') ? <Swarm infoHash={chosen} /> : NEEDS_SCOPE}
    </>
  )
}

function Overview({ access }: { readonly access: Access }) {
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
              title={settings.joinDht ? 'Now' : 'Now, without the DHT'}
              facts={{
                Swarms: grouped(value.swarms),
                Seeds: grouped(value.seeds),
                Leechers: grouped(value.leechers)
              }}
            />
            <Facts
              title="Policy"
              facts={{
                Clients: settings.private
                  ? `only with a key (${grouped(value.keys)} valid)`
                  : 'anybody',
                Torrents: `${settings.allowedOnly ? `${grouped(value.allowed)} allowed` : 'all'}, ${grouped(value.denied)} denied`,
                Interval: `${grouped(settings.interval)} s${settings.varyInterval ? ' ± 10 %' : ''}`,
                DHT: settings.joinDht ? 'serves the same swarms' : 'has its own swarms',
                'Full scrape': settings.fullScrape ? 'on' : 'off'
              }}
            />
          </div>
          <Announcements />
          {may(access, 'operate') ? <Swarms /> : NEEDS_SCOPE}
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

function Announcements() {
  const { value, error } = useRead<History>('/v1/tracker/announcements', REFRESH_MS)
  const [chosen, choose] = useState('all')
  if (value === undefined) return <Loading error={error} />
  const { protocols, ipVersions, clients } = value
  const series = { ...protocols, ...ipVersions, ...clients }
  const names = Object.keys(series).filter((name) => name === chosen || sumOf(series[name]!) > 0)
  const totalsOf = (group: Series) =>
    Object.fromEntries(
      Object.entries(group).map(([name, counts]) => [name, grouped(sumOf(counts))])
    )
  return (
    <>
      <Card title="Announcements at this gateway in the last hour">
        <div class="stack">
          <Problem error={error} />
          <Choice
            legend="Announcements"
            names={['all', ...names]}
            chosen={chosen}
            onChoose={choose}
          />
          {value.at.length < 3 ? (
            <p class="empty">
              The gateway has just started. The chart will appear in half a minute.
            </p>
          ) : (
            <Chart key={chosen} chosen={chosen} columns={ratesOf(value, series[chosen] ?? [])} />
          )}
        </div>
      </Card>
      <div class="charts">
        <Facts title="By protocol" facts={totalsOf(protocols)} />
        <Facts title="By IP version" facts={totalsOf(ipVersions)} />
        {Object.keys(clients).length > 0 && <Facts title="By client" facts={totalsOf(clients)} />}
      </div>
    </>
  )
}

/**
 * The columns of the chart: announcements per second, of all protocols and of the chosen series.
 * The last interval is left out, because it has not ended.
 */
function ratesOf({ at, intervalMs, protocols }: History, chosen: readonly number[]): Columns {
  const ends = at.slice(1)
  const rateOf = (lists: readonly (readonly number[])[]) =>
    ends.map((_, index) => (1_000 * sumOf(lists.map((counts) => counts[index] ?? 0))) / intervalMs)
  return { at: ends, all: rateOf(Object.values(protocols)), chosen: rateOf([chosen]) }
}

function sumOf(counts: readonly number[]): number {
  return counts.reduce((sum, count) => sum + count, 0)
}

const loadChart = () => import('./chart.ts')
const showRate = (rate: number) =>
  `${rate.toLocaleString('en-US', { maximumSignificantDigits: 3 })}/s`

function Chart({ chosen, columns }: { readonly chosen: string; readonly columns: Columns }) {
  const lines = { all: 'all', ...(chosen !== 'all' && { chosen }) }
  const { place, widget } = useWidget('chart', loadChart, ({ drawChart }, element) =>
    drawChart(element, lines, showRate, columns)
  )
  useEffect(() => widget.current?.update(columns), [columns])
  return <div ref={place} class="chart" />
}
