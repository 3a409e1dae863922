// Starts a Halley node with the archive's front end.
//
//   npx node examples/archive/serve.ts --listen HOST:PORT [--data FOLDER] [--bootstrap ADDRESS]... [--copies COUNT] [--append-only]
import { notReadyReasons, serve } from '../front-end.ts'
import { Archive } from './archive.ts'
import { Rest } from './rest.ts'

/** Bytes that the node may store. Usually the disk has less, and is the limit. */
const STORAGE = 10 ** 14

const tuning = { ownerStorageBytes: STORAGE, storageBytes: STORAGE }
await serve(
  'archive',
  tuning,
  (node, server, _, given) => {
    const rest = new Rest(new Archive(node), given['append-only'])
    server.on('request', (request, response) => void rest.answer(request, response, notReadyReasons(node)))
    server.on('checkContinue', (...asked) => server.emit('request', ...asked))
  },
  { usage: '[--append-only]', options: { 'append-only': { type: 'boolean' } } }
)
