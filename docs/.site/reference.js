// Connects the manual to the generated pages that only the site has. In a checkout and in the
// package, a section of the index stands for each of them.
import { posix } from 'node:path'

/** @typedef {import('../../test/manual/reference/pages/markdown.ts').SitePage} SitePage */

const INDEX = 'docs/reference/library.md'

/**
 * A link to a section of the index whose text begins with a name, such as
 * [`Client`](library.md#halley-dhtclient).
 */
const NAMED = /(\[`([\w.-]+)[^\]]*\]\([^)]*)library\.md#([\w-]+)\)/g

/** @param {string} path @param {string} text @param {readonly SitePage[]} generated */
export function withLinksToReference(path, text, generated) {
  const linked = text.replace(NAMED, (whole, start, name, section) => {
    const page = generated.find((one) => one.section === section)
    const id = [name, `start${name}`].find((one) => page?.text.includes(`<a id="${one}">`))
    return page === undefined || id === undefined
      ? whole
      : `${start}${posix.basename(page.path)}#${id})`
  })
  if (path !== INDEX) return linked
  return linked.replace(/^## (.+)$/gm, (heading, title) => {
    const page = generated.find(
      ({ section }) => section === title.toLowerCase().replaceAll('/', '')
    )
    return page === undefined
      ? heading
      : `${heading}\n\n**[Full reference](${posix.basename(page.path)})**`
  })
}
