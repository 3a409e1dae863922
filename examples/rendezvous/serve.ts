// Starts a Halley node with the rendezvous front end.
//
//   npx node examples/rendezvous/serve.ts --listen HOST:PORT [--data FOLDER] [--bootstrap ADDRESS]... [--copies COUNT]
//
// The code is in packages/applications/servers/src/rendezvous.
import { loadApplication, runAlone } from '@halley/servers'

await runAlone(await loadApplication('rendezvous'))
