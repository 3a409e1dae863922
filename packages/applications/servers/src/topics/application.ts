// The entry point of `halley serve topics`, a notification server with ntfy's API: its node's
// defaults, and its HTTP and WebSocket handlers.
import { inOrder } from '../common/http.ts'
import { defineApplication } from '../common/serving.ts'
import { Ntfy } from './ntfy.ts'

/** Milliseconds of CPU a minute for all topics, and for one: some thousand messages. */
const CPU_MS = 20_000
/** The time allowed for sending a request. */
const REQUEST_MS = 600_000

export const application = defineApplication(
  'topics',
  { ownerCpuMs: CPU_MS, objectCpuMs: CPU_MS / 2 },
  (node, server, stopping, { access }) => {
    server.requestTimeout = REQUEST_MS
    const ntfy = new Ntfy(node, access, stopping)
    server.on(
      'request',
      inOrder((request, response) => void ntfy.answer(request, response))
    )
    server.on('upgrade', (request, socket, head) => void ntfy.upgrade(request, socket, head))
  }
)
