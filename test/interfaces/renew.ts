// `npm run interfaces`: adds new interfaces to the report, prints them, and regenerates the reference pages in docs.
//
// If an interface is gone or has changed, it only prints that and leaves the report unchanged, so that nobody breaks one by accident. `npm
// run interfaces -- --broken` accepts such changes.

import { readFileSync, writeFileSync } from 'node:fs'
import { added, broken } from './compare.ts'
import { DECLARATIONS } from './pages/declarations.ts'
import { makePages } from './pages/pages.ts'
import { makeReport, promised, REPORT, survey } from './report.ts'

const before = readFileSync(REPORT, 'utf8')
// The survey reads these declarations.
writeFileSync(DECLARATIONS.path, DECLARATIONS.text)
const found = await survey()
const now = promised(await makeReport(found))
for (const { path, text } of makePages(now, found)) writeFileSync(path, text)
const faults = broken(before, now)
const news = added(before, now).map((line) => `new: ${line}`)
if (faults.length > 0 && !process.argv.includes('--broken')) {
  console.error(
    [...faults, 'The report stays as it was. `npm run interfaces -- --broken` accepts this.'].join('\n')
  )
  process.exitCode = 1
} else {
  writeFileSync(REPORT, now)
  console.log([...faults, ...news].join('\n') || 'nothing has changed')
}
