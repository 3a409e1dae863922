// Preloaded into a node, so that a test can set its wall clock without privileges. On SIGUSR2 the node reads from a file how many
// milliseconds its clock is ahead.
import { readFileSync } from 'node:fs'

const trueNow = Date.now
let aheadMs = 0

Date.now = () => trueNow() + aheadMs
process.on('SIGUSR2', () => {
  aheadMs = Number(readFileSync(process.env.CLOCK_FILE as string, 'utf8'))
})
