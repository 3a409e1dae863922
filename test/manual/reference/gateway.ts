// Surveys the HTTP interface by querying a running gateway: its routes, with the queries, headers
// and bodies that they accept, and its metrics.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { FastifyInstance } from 'fastify'
import {
  BittorrentCounts,
  metricsOf
} from '../../../packages/applications/bittorrent/src/counts.ts'
import type { RouteDescription } from '../../../packages/interfaces/gateway/src/routes/description.ts'
import { startGateway } from '../../../packages/interfaces/gateway/src/start.ts'
import { FakeNode, GOT } from '../../../packages/interfaces/gateway/test/fake-node.ts'
import { ask, JSON_BODY } from '../../../packages/interfaces/gateway/test/served.ts'

export interface Route {
  readonly method: string
  /** With a colon before the name of a parameter. */
  readonly path: string
  readonly about: RouteDescription | undefined
}

/** Headers that are about objects, rather than about connections, caches and browsers. */
const OURS = /^(?:halley-|if-|etag$)/
/** Metrics that prom-client reports only where /proc exists. */
const LINUX_ONLY = /^process_(?:open_fds|max_fds|virtual_memory_bytes|heap_bytes)$/

/** An answer without handler usage, so that the gateway allows conditional requests for it. */
const ANSWER = { ...GOT, usage: { instructions: 0, steps: 0, memory: 0 } }
const RING = { partitions: 1, copies: 3, digest: '', gossipRounds: 0, members: [] }

export interface Metric {
  readonly name: string
  readonly kind: string
  readonly help: string
  /** Listed only for Halley's own metrics. The labels of the others depend on the process. */
  readonly labels: readonly string[]
}

export interface GatewaySurvey {
  /** The lines for the report. */
  readonly lines: readonly string[]
  readonly routes: readonly Route[]
  readonly metrics: readonly Metric[]
}

export async function surveyGateway(): Promise<GatewaySurvey> {
  const routes: Route[] = []
  const read = new Set<string>()
  // Fastify announces each new server on a diagnostics channel.
  const watch = (made: unknown) => {
    const { fastify: app } = made as { fastify: FastifyInstance }
    app.addHook('onRoute', ({ method, url, config }) => {
      for (const one of [method].flat())
        routes.push({ method: one, path: url, about: config?.about })
    })
    app.addHook('onRequest', async ({ raw }) => {
      raw.headers = new Proxy(raw.headers, {
        get: (headers, name) => {
          read.add(String(name))
          return headers[String(name)]
        }
      })
    })
  }
  subscribe('fastify.initialization', watch)
  // The metric of the build has its label `commit` only if this variable is set.
  process.env.HALLEY_COMMIT ??= 'commit'
  const node = Object.assign(new FakeNode(), { ringing: () => RING, getting: async () => ANSWER })
  node.ordered.getting = node.getting
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 }).finally(() =>
    unsubscribe('fastify.initialization', watch)
  )
  try {
    const lines: string[] = []
    for (const { method, path } of routes) {
      const name = `route ${method} ${path}`
      if (method === 'HEAD') {
        // HEAD is a GET without the body.
        lines.push(`${name}: route`)
        continue
      }
      const at = path.replaceAll(':', '')
      const sent = method === 'PUT' || method === 'POST'
      read.clear()
      const { headers, text } = await ask(
        gateway.url,
        method,
        at,
        sent ? { headers: JSON_BODY, body: '{"value":1}' } : {}
      )
      lines.push(
        `${name}: route`,
        ...[...read].filter((one) => OURS.test(one)).map((one) => `${name} header ${one}: read`),
        ...Object.keys(headers)
          .filter((one) => OURS.test(one))
          .map((one) => `${name} header ${one}: answered`),
        ...answerLines(name, text),
        // The error for an unknown parameter lists the known ones.
        ...namesIn(await ask(gateway.url, method, `${at}?unknown`)).map(
          (one) => `${name} query ${one}: text`
        ),
        ...(sent
          ? namesIn(
              await ask(gateway.url, method, at, { headers: JSON_BODY, body: '{"unknown":1}' })
            )
          : []
        ).map((one) => `${name} body ${one}: JSON`)
      )
    }
    gateway.show(metricsOf(new BittorrentCounts(), () => ({})))
    const metrics = metricsIn((await ask(gateway.url, 'GET', '/metrics')).text)
    return { lines: [...lines, ...metrics.flatMap(metricLines)], routes, metrics }
  } finally {
    await gateway.stop()
  }
}

/**
 * The property names of a successful JSON answer. Their types are covered by the library's part of
 * the report.
 */
function answerLines(name: string, text: string): string[] {
  if (!text.startsWith('{') || text.startsWith('{"error"')) return []
  return Object.entries(JSON.parse(text)).map(
    ([field, value]) => `${name} answer ${field}: ${typeof value}`
  )
}

function namesIn({ text }: { readonly text: string }): string[] {
  const [, names = ''] = /unknown.*allowed(?: are| is|:) ([^"\\]+)/.exec(text) ?? []
  return names.split(/, | and /).filter((name) => name !== '')
}

/** @param text in the format of Prometheus */
function metricsIn(text: string): Metric[] {
  const all = [...text.matchAll(/^# HELP (\S+) (.*)\n# TYPE \S+ (\S+)$/gm)]
  return all
    .filter(([, name = '']) => !LINUX_ONLY.test(name))
    .map(([, name = '', help = '', kind = '']) => {
      if (!name.startsWith('halley_')) return { name, kind, help, labels: [] }
      const samples = [...text.matchAll(new RegExp(`^${name}(?:_bucket)?\\{(.*)\\} `, 'gm'))]
      const labels = samples.flatMap(([, given = '']) => [...given.matchAll(/(\w+)="/g)])
      const names = new Set(labels.map(([, label = '']) => label))
      names.delete('le')
      return { name, kind, help, labels: [...names] }
    })
}

function metricLines({ name, kind, labels }: Metric): string[] {
  return [
    `metric ${name}: ${kind}`,
    ...labels.map((label) => `metric ${name} label ${label}: text`)
  ]
}
