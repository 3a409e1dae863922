// The entry point of the process: it passes the arguments to `run`, and ends with the exit code
// that `run` returns.
import { isUtf8 } from 'node:buffer'
import { readFileSync } from 'node:fs'
import { guardConsole, processTerminal } from '@halley/cli-kit'
import { run } from './run.ts'

// A pipe whose reader has ended, as in `halley peers | head -1`, is not a failure, and does not
// stop a node. Nor is a terminal that was closed.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code !== 'EPIPE' && error.code !== 'EIO') throw error
})
// A node keeps running without its log, for example while the disk is full. There is nowhere to
// report that error.
process.stderr.on('error', () => {})

// Node replaces bytes that are not UTF-8 by U+FFFD, which would store another key or value than was
// typed. Only Linux shows the bytes.
const mayBeReplaced =
  process.platform === 'linux' && process.argv.slice(2).some((word) => word.includes('\ufffd'))
if (mayBeReplaced && !isUtf8(readFileSync('/proc/self/cmdline'))) {
  process.stderr.write(
    'halley: an argument is not UTF-8; set the terminal to UTF-8, or convert the script\n'
  )
  process.exit(2)
}

guardConsole()
const code = await run(process.argv.slice(2), processTerminal())
// The process ends even if something is still open, such as an idle socket. Otherwise the shell
// would wait for it.
process.stdout.write('', () => process.exit(code))
