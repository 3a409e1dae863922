// Generates the site's page of metrics from the help text that a node reports with each metric.

import { TROUBLE } from '@halley/node/trouble'
import { COUNTERS } from 'halley/internal'
import type { Metric } from '../gateway.ts'
import { anchor, MADE, sentence, table } from './markdown.ts'

export function metricsPage(metrics: readonly Metric[]): string {
  const ours = metrics.filter(({ name }) => name.startsWith('halley_'))
  const [bittorrent, node] = split(ours, ({ name }) => name.startsWith('halley_bittorrent_'))
  const [counters, rest] = split(node, (metric) => countOf(metric) !== undefined)
  const [trouble, others] = split(counters, (metric) => TROUBLE.has(countOf(metric) ?? ''))
  return `# Metrics

${MADE}

\`GET /metrics\` answers in the Prometheus format. \`halley status\` and \`GET /v1/status\` show the same counts under shorter names.

Counters start at 0 when a node starts, so watch how fast they grow.

## Trouble

These counters stay at 0, or nearly, while all is well. \`halley status\` lists those that do not under "trouble".

${counts(trouble)}

## Other counters

${counts(others)}

## Gauges and histograms

${figures(rest)}

## BitTorrent

A node with \`--bittorrent\` or \`--tracker\` has these as well ([bittorrent.md](../more/bittorrent.md)).

${figures(bittorrent)}

## The process

These are measured by the client library of Prometheus. On Linux there are also \`process_open_fds\`, \`process_max_fds\`,
\`process_virtual_memory_bytes\` and \`process_heap_bytes\`.

${figures(metrics.filter((metric) => !ours.includes(metric)))}
`
}

function split(all: readonly Metric[], is: (metric: Metric) => boolean): [Metric[], Metric[]] {
  return [all.filter(is), all.filter((metric) => !is(metric))]
}

/** A node counter's name in `halley status`. Gauges and the gateway's own counters have none. */
function countOf({ name }: Metric): string | undefined {
  const [, snake] = /^halley_(.*)_total$/.exec(name) ?? []
  const camel = snake?.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase())
  return camel !== undefined && Object.hasOwn(COUNTERS, camel) ? camel : undefined
}

function counts(metrics: readonly Metric[]): string {
  return table(
    ['in `halley status`', 'metric', 'counts'],
    metrics.map((metric) => [`\`${countOf(metric)}\``, nameOf(metric), sentence(metric.help)])
  )
}

function figures(metrics: readonly Metric[]): string {
  return table(
    ['metric', 'type', 'meaning'],
    metrics.map((metric) => [nameOf(metric), metric.kind, sentence(metric.help)])
  )
}

function nameOf({ name, labels }: Metric): string {
  return `${anchor(name)}\`${name}${labels.length === 0 ? '' : `{${labels.join(', ')}}`}\``
}
