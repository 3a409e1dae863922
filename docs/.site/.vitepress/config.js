// The site's settings. The navigation comes from the manual's index, so that there is one list of
// pages.
import { readFileSync } from 'node:fs'
import { defineConfig } from 'vitepress'

const index = readFileSync(new URL('../../README.md', import.meta.url), 'utf8')

const sidebar = index
  .split(/^## /m)
  .slice(1)
  .map((section) => ({
    text: section.slice(0, section.indexOf('\n')),
    collapsed: false,
    items: [...section.matchAll(/^- \[(.+?)\]\(([^)]+)\.md\)/gm)].map(([, title, page]) => ({
      text: title.replaceAll('`', ''),
      link: `/docs/${page}`
    }))
  }))

const icon = readFileSync(
  new URL('../../../packages/tools/console/src/page/icon.svg', import.meta.url),
  'base64'
)

/** The manual's code and tables are wider than the theme's column. */
const WIDER = `html:root { --vp-layout-max-width: 1640px; --vp-code-font-size: 0.82em }
html .VPDoc.has-aside .content .content-container { max-width: 920px }`

export default defineConfig({
  title: 'Halley',
  description:
    'An active distributed key-value store: the objects that you store in it run their own code.',
  srcDir: 'pages',
  outDir: 'dist',
  head: [
    ['link', { rel: 'icon', href: `data:image/svg+xml;base64,${icon}` }],
    ['style', {}, WIDER]
  ],
  // The manual's examples name the addresses of the reader's own nodes.
  ignoreDeadLinks: [/^https?:\/\/(?:localhost|127\.0\.0\.1)/],
  markdown: {
    // The anchors that GitHub makes, which the pages link to.
    anchor: {
      slugify: (heading) =>
        heading
          .toLowerCase()
          .replace(/[^\p{L}\p{N}_ -]/gu, '')
          .replaceAll(' ', '-')
    },
    // Braces are text here: `/v1/objects/{key}` sets no attribute, and `{{` begins no expression of
    // Vue.
    attrs: { disable: true },
    config(markdown) {
      const { code_inline: code } = markdown.renderer.rules
      markdown.renderer.rules.code_inline = (...parts) =>
        code(...parts).replace('<code', '<code v-pre')
    }
  },
  themeConfig: {
    nav: [
      { text: 'Guide', link: '/docs/start/guide' },
      { text: 'Manual', link: '/docs/' },
      { text: 'Examples', link: '/examples/' }
    ],
    sidebar,
    outline: [2, 3],
    search: { provider: 'local' }
  }
})
