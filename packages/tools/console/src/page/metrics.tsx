// The console's Metrics section: charts of the node's metrics over the last hour.
import { useEffect } from 'preact/hooks'
import type { Columns } from './chart.ts'
import { useRead, useWidget } from './hooks.ts'
import { Card, Problem } from './parts.tsx'
import { bytes, grouped } from './text.ts'

const REFRESH_MS = 10_000

interface ChartSpec {
  readonly title: string
  readonly show: (figure: number) => string
  /** The legend label of each metric. */
  readonly lines: Readonly<Record<string, string>>
}

const short = (figure: number) =>
  figure < 10 ? String(Number(figure.toPrecision(2))) : grouped(figure)
const rate = (figure: number) => `${short(figure)}/s`
const percent = (figure: number) => `${short(100 * figure)} %`
const millis = (figure: number) => `${short(figure)} ms`

const CHARTS: readonly ChartSpec[] = [
  { title: 'Request rate', show: rate, lines: { requests: 'all', failed: 'failed' } },
  { title: 'Latency', show: millis, lines: { medianMs: 'p50', slowMs: 'p99' } },
  { title: 'Handler invocations', show: rate, lines: { runs: 'invocations' } },
  {
    title: 'CPU (100 % is one core)',
    show: percent,
    lines: { cpuShare: 'node', handlerShare: 'handlers' }
  },
  { title: 'Memory', show: bytes, lines: { memoryBytes: 'process' } },
  { title: 'Disk', show: bytes, lines: { databaseBytes: 'database' } }
]

export function Metrics() {
  const { value, error } = useRead<Columns>('/v1/figures', REFRESH_MS)
  const count = value?.at?.length ?? 0
  return (
    <>
      <h1>This node’s metrics for the last hour</h1>
      <Problem error={error} />
      {value !== undefined && count < 2 && (
        <p class="empty">
          The node has just started. The first samples will appear in half a minute.
        </p>
      )}
      {value !== undefined && count >= 2 && (
        <div class="charts">
          {CHARTS.filter(({ lines }) =>
            Object.keys(lines).some((name) => value[name]?.some((one) => one !== null))
          ).map((drawn) => (
            <Chart key={drawn.title} drawn={drawn} columns={value} />
          ))}
        </div>
      )}
    </>
  )
}

const loadChart = () => import('./chart.ts')

function Chart({ drawn, columns }: { readonly drawn: ChartSpec; readonly columns: Columns }) {
  const { title, show, lines } = drawn
  const { place, widget: chart } = useWidget('chart', loadChart, ({ drawChart }, element) =>
    drawChart(element, lines, show, columns)
  )
  useEffect(() => chart.current?.update(columns), [columns])
  const [first = ''] = Object.keys(lines)
  const now = columns[first]?.at(-1)
  return (
    <Card title={title} aside={<strong>{now == null ? 'no data' : show(now)}</strong>}>
      <div ref={place} class="chart" />
    </Card>
  )
}
