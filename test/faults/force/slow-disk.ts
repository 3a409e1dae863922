// Preloaded into a node, so that a test can slow its disk down without privileges. On SIGURG the
// node reads from a file how many milliseconds each write to its write-ahead log takes. LMDB's own
// writes cannot be reached from here, but a busy node commits through the log.
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'

const { write, writeSync } = fs
let delayMs = 0

function isDelayed(descriptor: number): boolean {
  return delayMs > 0 && fs.readlinkSync(`/proc/self/fd/${descriptor}`).endsWith('halley.log')
}

Object.assign(fs, {
  write(...args: Parameters<typeof write>): void {
    const since = performance.now()
    const attempt = (): void => {
      if (isDelayed(args[0]) && performance.now() - since < delayMs) setTimeout(attempt, 20)
      else write(...args)
    }
    attempt()
  },
  // A synchronous write is not delayed, because blocking the event loop would pause the whole node.
  // It reports 0 bytes written instead, and the node then continues with the asynchronous `write`.
  writeSync: (...args: Parameters<typeof writeSync>): number =>
    isDelayed(args[0]) ? 0 : writeSync(...args)
})
syncBuiltinESMExports()

process.on('SIGURG', () => {
  delayMs = Number(fs.readFileSync(process.env.DISK_FILE as string, 'utf8'))
})
