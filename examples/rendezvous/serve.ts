// Starts a Halley node with the rendezvous front end.
//
//   npx node examples/rendezvous/serve.ts --listen HOST:PORT [--data FOLDER] [--bootstrap ADDRESS]... [--copies COUNT]
import { serve } from '../serving.ts'
import { Datagrams } from './datagrams.ts'
import { Rendezvous } from './rendezvous.ts'
import { Triggers } from './triggers.ts'

/** Milliseconds of CPU a minute for one name, and for all. */
const CPU_MS = 30_000

await serve(
  'rendezvous',
  { objectCpuMs: CPU_MS, ownerCpuMs: CPU_MS },
  (node, server, stopping, { access }) => {
    const triggers = new Triggers(node)
    const rendezvous = new Rendezvous(triggers, new Datagrams(triggers, stopping), access, stopping)
    server.on('request', (request, response) => void rendezvous.answer(request, response))
  }
)
