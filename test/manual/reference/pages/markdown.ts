// Markdown helpers for the generated pages.

/** A page that only the site has, because an editor, `--help` or a node shows the same. */
export interface SitePage {
  /** From the root of the repository. */
  readonly path: string
  /**
   * The anchor of the section of docs/reference/library.md that stands for this page in a checkout
   * and in the package.
   */
  readonly section: string
  readonly text: string
}

/** The note under the title of each generated page. */
export const MADE =
  '<!-- Made from the code by `npm run interfaces`. Change the text there, beside what it describes. -->'

/** @param head titles of the columns; one that ends with a colon is aligned to the right */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]) => `| ${cells.map(cell).join(' | ')} |`
  return [
    line(head.map((title) => title.replace(/:$/, ''))),
    `|${head.map((title) => (title.endsWith(':') ? ' --: |' : ' --- |')).join('')}`,
    ...rows.map(line)
  ].join('\n')
}

/** Formats a text as a sentence, with a capital letter and a full stop. */
export function sentence(text: string): string {
  const capitalized = text.replace(/^\[?./, (start) => start.toUpperCase())
  return `${capitalized}${/[.!?]$/.test(text) ? '' : '.'}`
}

function cell(text: string): string {
  return text.replaceAll('|', '\\|').replace(/\s*\n\s*/g, ' ')
}

/** An HTML anchor for links to `#name`. */
export function anchor(name: string): string {
  return `<a id="${name}"></a>`
}
