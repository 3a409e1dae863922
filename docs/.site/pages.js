// Collects the site's pages: the README, the manual's index, and all that they lead to. They keep
// their paths, so their links work as in the repository. A source file or a folder that a page
// links to becomes a page too, since a reader of the site may have no checkout.
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync
} from 'node:fs'
import { basename, dirname, extname, join, posix } from 'node:path'
import { withLinksToReference } from './reference.js'

const IMAGE = /\.(?:png|svg)$/

/** The target of a relative link, unless it is in a block of code. */
const LINK = /^(```|~~~~~)[\s\S]*?^\1|\]\(([^)#\s:]+)(?=[)#])/gm

/**
 * @param {string} root the checkout
 * @param {string} folder where the pages are written
 * @param {readonly import('./reference.js').SitePage[]} generated the pages that only the site has
 */
export function stagePages(root, folder, generated) {
  const texts = new Map(generated.map(({ path, text }) => [path, text]))
  const paths = new Set(['README.md', 'docs/README.md'])
  for (const path of paths) {
    if (IMAGE.test(path)) {
      // The generator bundles an image that a page shows. One that a page links to has to be in
      // `public`.
      for (const to of [path, `public/${path}`]) cpSync(join(root, path), join(folder, to))
      continue
    }
    const page = pageOf(root, path)
    const markdown =
      texts.get(path) ?? withLinksToReference(path, markdownOf(root, path), generated)
    const text = markdown.replace(LINK, (whole, _fence, link) => {
      if (link === undefined) return whole
      const target = targetOf(root, posix.join(posix.dirname(page), link))
      if (!texts.has(target) && !existsSync(join(root, target)))
        throw new Error(`${path}: ${link} leads nowhere`)
      paths.add(target)
      return `](./${posix.relative(posix.dirname(page), pageOf(root, target))}`
    })
    mkdirSync(dirname(join(folder, page)), { recursive: true })
    writeFileSync(join(folder, page), text)
  }
}

/** A folder stands for its README, if it has one. @param {string} root @param {string} path */
function targetOf(root, path) {
  const readme = posix.join(path, 'README.md')
  return existsSync(join(root, readme)) ? readme : path.replace(/\/$/, '')
}

/** @param {string} root @param {string} path */
function pageOf(root, path) {
  if (IMAGE.test(path) || path.endsWith('.md')) return path.replace(/README\.md$/, 'index.md')
  if (statSync(join(root, path)).isDirectory()) return `${path}/index.md`
  return `${path.replace(/\.(?=[^/]*$)/g, '-')}.md`
}

/** @param {string} root @param {string} path */
function markdownOf(root, path) {
  const file = join(root, path)
  if (statSync(file).isDirectory()) {
    const shown = readdirSync(file).filter(
      (name) =>
        existsSync(join(file, name, 'README.md')) || /\.(?:ya?ml|service)$|^Dockerfile$/.test(name)
    )
    return `# ${path}\n\n${shown.map((name) => `- [${name}](${name})`).join('\n')}\n`
  }
  const text = readFileSync(file, 'utf8')
  if (path.endsWith('.md')) return text
  const language = { '.service': 'ini', '': 'docker' }[extname(path)] ?? extname(path).slice(1)
  // Tildes, so that no backticks in the source end the block.
  return `---\nsearch: false\n---\n\n# ${basename(path)}\n\n\`${path}\`\n\n~~~~~${language}\n${text}~~~~~\n`
}
