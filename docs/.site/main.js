// `npm run docs`: builds the manual as a site in docs/.site/dist, and checks its links. With
// `--serve`, it then serves the site.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import process from 'node:process'
import { build, serve } from 'vitepress'
import { makeSitePages } from '../../test/manual/reference/pages/pages.ts'
import { survey } from '../../test/manual/reference/report.ts'
import { brokenLinks } from './links.js'
import { stagePages } from './pages.js'
import { writeRedirects } from './redirects.js'

const HERE = import.meta.dirname
const [PAGES, DIST] = [join(HERE, 'pages'), join(HERE, 'dist')]

rmSync(PAGES, { recursive: true, force: true })
stagePages(join(HERE, '../..'), PAGES, makeSitePages(await survey()))
await build(HERE)
writeRedirects(DIST)
const broken = brokenLinks(DIST)
for (const link of broken) console.error(link)
if (broken.length > 0) process.exit(1)
console.log(`The site is in ${DIST}, and all its links lead somewhere.`)
if (process.argv.includes('--serve')) await serve({ root: HERE })
