// `npm run interfaces`: regenerates the report and the reference pages in docs.
import { writeFileSync } from 'node:fs'
import { DECLARATIONS } from './pages/declarations.ts'
import { makePages } from './pages/pages.ts'
import { makeReport, REPORT, survey } from './report.ts'

// The survey reads these declarations.
writeFileSync(DECLARATIONS.path, DECLARATIONS.text)
const found = await survey()
const report = await makeReport(found)
for (const { path, text } of makePages(report, found)) writeFileSync(path, text)
writeFileSync(REPORT, report)
