// Leaves a redirect at the address of each page that has moved, because links to it remain in
// users' projects.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

/** The new place of each page, by its former path. */
const MOVED = JSON.parse(readFileSync(new URL('moved.json', import.meta.url), 'utf8'))

/**
 * Each redirect also has a link, so that the check of links covers it. @param {string} folder the
 * built site
 */
export function writeRedirects(folder) {
  for (const [former, present] of Object.entries(MOVED)) {
    const file = join(folder, htmlOf(former))
    const url = `/${htmlOf(present)}`
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(
      file,
      `<!doctype html><meta http-equiv="refresh" content="0; url=${url}"><a href="${url}">This page has moved.</a>\n`
    )
  }
}

/** @param {string} page */
function htmlOf(page) {
  return page.replace('README.md', 'index.md').replace('.md', '.html')
}
