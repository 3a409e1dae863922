// Starts a Halley node with the front end of the topics.
//
//   npx node examples/topics/serve.ts --listen HOST:PORT [--data FOLDER] [--bootstrap ADDRESS]... [--copies COUNT]
//
// The code is in packages/applications/servers/src/topics.
import { loadApplication, runAlone } from '@halley/servers'

await runAlone(await loadApplication('topics'))
