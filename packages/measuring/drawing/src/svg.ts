// SVG as plain data. The console renders it as DOM elements, and a report serialises it as text.

/** An element of SVG. */
export interface SvgElement {
  readonly name: string
  readonly attributes: Readonly<Record<string, string | number>>
  readonly children: readonly (SvgElement | string)[]
}

export function element(
  name: string,
  attributes: SvgElement['attributes'],
  children: SvgElement['children'] = []
): SvgElement {
  return { name, attributes, children }
}

/** The drawing as text, for a file or a page. Texts and attribute values are escaped. */
export function svgText({ name, attributes, children }: SvgElement): string {
  const given = Object.entries(
    name === 'svg' ? { xmlns: 'http://www.w3.org/2000/svg', ...attributes } : attributes
  )
  const written = given
    .map(([attribute, value]) => ` ${attribute}="${escaped(String(value))}"`)
    .join('')
  const inner = children.map((child) =>
    typeof child === 'string' ? escaped(child) : svgText(child)
  )
  return `<${name}${written}>${inner.join('')}</${name}>`
}

/** Text for HTML, SVG or XML. Control characters are replaced, since XML allows them in no form. */
export function escaped(text: string): string {
  return text
    .replace(/[[\p{Cc}\p{Noncharacter_Code_Point}]--[\t\n\r]]/gv, '\uFFFD')
    .replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`)
}
