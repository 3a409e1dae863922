// Preloaded into a node, so that a test can set its wall clock without privileges. On SIGUSR2 the
// node reads from a file how many milliseconds its clock is ahead. An optional second number is the
// true time at which the clock jumps.
import { readFileSync } from 'node:fs'

const trueNow = Date.now
let [formerMs, aheadMs, from] = [0, 0, 0]

Date.now = () => trueNow() + (trueNow() < from ? formerMs : aheadMs)
process.on('SIGUSR2', () => {
  const [ms = 0, at = 0] = readFileSync(process.env.CLOCK_FILE as string, 'utf8')
    .split(' ')
    .map(Number)
  formerMs = aheadMs
  aheadMs = ms
  from = at
})
