// Checks the links of the built site. The generator checks that pages exist, but not their anchors,
// nor the navigation.
import { existsSync, globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/** Returns a line for each link that leads nowhere. @param {string} folder the built site */
export function brokenLinks(folder) {
  const pages = new Map(
    globSync('**/*.html', { cwd: folder }).map((page) => [
      `/${page}`,
      readFileSync(join(folder, page), 'utf8')
    ])
  )
  return [...pages].flatMap(([page, html]) =>
    [...html.matchAll(/<(?:a|img) [^>]*?(?:href|src)="([^":]+)"/g)].flatMap(([, link = '']) => {
      const { pathname, hash } = new URL(link, `http://site${page}`)
      const path = decodeURIComponent(pathname).replace(/\/$/, '/index.html')
      const anchor = `id="${decodeURIComponent(hash.slice(1))}"`
      const isThere =
        hash === '' ? existsSync(join(folder, path)) : pages.get(path)?.includes(anchor)
      return isThere ? [] : [`${page}: ${link} leads nowhere`]
    })
  )
}
