// Counts the memory of HTTP request and response bodies against their connection's share of the
// gateway's memory limit (connections.ts), and exposes the connection limits as metrics.
import type { FastifyInstance } from 'fastify'
import { GATEWAY_LIMITS } from '../limits.ts'
import type { MetricTable } from '../monitoring/metrics.ts'
import type { ConnectionOptions, Connections } from './connections.ts'

export function chargeMemory(app: FastifyInstance, connections: Connections): void {
  app.addHook('preParsing', ({ raw, headers, socket }, reply, _payload, done) => {
    const isSmall = Number(headers['content-length'] ?? 0) < GATEWAY_LIMITS.unchargedBytes
    if (isSmall && headers['transfer-encoding'] === undefined) return done()
    const connection = connections.of(socket)
    connections.checkMemory(connection)
    let held = 0
    const count = ({ length }: Buffer) => {
      if (connection.isDraining) return
      held += length
      connections.hold(connection, length)
    }
    // A `data` listener would start the stream, so it is only added once fastify reads the body.
    raw.once('resume', () => raw.on('data', count))
    reply.raw.once('close', () => {
      raw.off('data', count)
      connections.hold(connection, -held)
    })
    done()
  })
  app.addHook('onSend', (_, reply, payload, done) => {
    // A stream bounds its own memory.
    const isWhole = typeof payload === 'string' || Buffer.isBuffer(payload)
    done(null, isWhole ? connections.holdFor(reply.raw, payload) : payload)
  })
}

export const CONNECTION_METRICS: MetricTable<
  Pick<ConnectionOptions, 'counts' | 'errors' | 'drops'>
> = {
  halley_http_connections: {
    help: 'open HTTP connections',
    read: ({ counts }) => counts.connections
  },
  halley_http_connections_allowed: {
    help: 'HTTP connections that may be open at once (`--http-connections`)',
    read: ({ counts }) => counts.allowed
  },
  halley_http_connections_refused_total: {
    help: 'HTTP clients that were refused because too many were connected',
    read: ({ counts }) => counts.refused
  },
  halley_http_connections_dropped_total: {
    help: 'HTTP connections that were closed because file descriptors ran short, or because they showed no token in time, or held more than their share of connections or memory',
    read: ({ drops }) => drops.count
  },
  halley_http_connection_errors_total: {
    help: 'HTTP connections and WebSockets that ended with an error, such as a failed TLS handshake or bytes that are not HTTP',
    read: ({ errors }) => errors.count
  }
}
