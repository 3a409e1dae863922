// The entry point of `halley serve archive`, a file store and a backend for restic backups: its
// options, its node's defaults and its HTTP handler.
import { setFlagsFromString } from 'node:v8'
import { notReadyReasons } from '../common/front-end.ts'
import { HttpError, inOrder, sendError } from '../common/http.ts'
import { defineApplication } from '../common/serving.ts'
import { Archive } from './archive.ts'
import { Catalog } from './catalog.ts'
import { Rest, STATUSES } from './rest.ts'

/** Bytes that the node may store. Usually the disk has less, and is the limit. */
const STORAGE = 10 ** 14
/** Milliseconds of CPU a minute for all repositories. `restic prune` makes a call for each file. */
const CPU_MS = 20_000

/**
 * The delay before `tuneMemory`. `halley serve` tunes V8 for small values in its first seconds, and
 * this tuning has to come after that.
 */
const TUNE_MS = 5_000

/**
 * A backup passes gigabytes through short-lived buffers. This spends memory, so that freeing them
 * takes less CPU time.
 */
function tuneMemory(): void {
  // V8 would collect the whole heap after every 64 MB of buffers.
  setFlagsFromString('--external-memory-accounted-in-global-limit')
  setFlagsFromString('--heap-growing-percent=300')
  // glibc keeps twice as much freed memory as the largest block that it has freed, up to 32 MiB.
  // The rest costs page faults again.
  new ArrayBuffer(33_000_000).transfer(0)
}

export const application = defineApplication(
  'archive',
  {
    ownerStorageBytes: STORAGE,
    storageBytes: STORAGE,
    ownerCpuMs: CPU_MS,
    objectCpuMs: CPU_MS / 2
  },
  (node, server, _stopping, given) => {
    setTimeout(tuneMemory, TUNE_MS).unref()
    const archive = new Archive(node)
    const rest = new Rest(archive, new Catalog(node, archive), given.access, given['append-only'])
    server.on(
      'request',
      inOrder(async (request, response) => {
        const reasons = await notReadyReasons(node)
        if (reasons.length > 0) sendError(response, new HttpError(503, reasons.join('; ')))
        else
          await rest
            .answer(request, response)
            .catch((error) => sendError(response, error, STATUSES))
      })
    )
    server.on('checkContinue', (...asked) => server.emit('request', ...asked))
  },
  { options: { 'append-only': { type: 'boolean', about: "delete nothing but restic's locks" } } }
)
