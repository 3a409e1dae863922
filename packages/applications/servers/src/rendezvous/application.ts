// The entry point of `halley serve rendezvous`, which passes webhooks and datagrams to whoever
// listens to a name: its node's defaults and its HTTP handler.
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { inOrder, sendError } from '../common/http.ts'
import { defineApplication } from '../common/serving.ts'
import { Links } from './links.ts'
import { Rendezvous } from './rendezvous.ts'

/** Milliseconds of CPU a minute for one name, and for all. */
const CPU_MS = 30_000

export const application = defineApplication(
  'rendezvous',
  { objectCpuMs: CPU_MS, ownerCpuMs: CPU_MS },
  async (node, server, stopping, { access }) => {
    const links = new Links()
    const rendezvous = new Rendezvous(node, links, access, stopping)
    server.on(
      'request',
      inOrder((request, response) => {
        rendezvous
          .answer(request, response)
          .catch((error) => sendError(response, error, { HANDLER_THREW: 403 }))
      })
    )
    await once(server, 'listening')
    await links.bind(server.address() as AddressInfo, stopping)
  }
)
