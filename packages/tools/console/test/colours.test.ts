// Each text colour of the console can be read on what is behind it, in light and dark: 4.5 to 1, as
// WCAG 2 wants (1.4.3).
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'

const STYLE = readFileSync(new URL('../src/page/style.css', import.meta.url), 'utf8')

/** A text colour and a colour behind it, by the names of their variables in style.css. */
const PAIRS = [
  ...['text', 'quiet', 'accent', 'bad', 'code-keyword', 'code-string', 'code-number'].map(
    (text) => [text, 'card']
  ),
  ...['text', 'quiet', 'accent', 'bad'].map((text) => [text, 'back']),
  ['text', 'soft'],
  ['text', 'hover'],
  ['accent', 'soft'],
  ['on-accent', 'accent'],
  ['card', 'bad'],
  ['bad', 'bad-soft'],
  ['text', 'bad-soft'],
  ['good', 'good-soft'],
  ['quiet', 'good-soft'],
  ['warn', 'good-soft'],
  ['warn', 'warn-soft'],
  ['quiet', 'warn-soft']
] as const

/** The relative luminance of a colour `#rrggbb`, as WCAG 2 defines it. */
function luminance(hex: string): number {
  const [red = 0, green = 0, blue = 0] = [1, 3, 5]
    .map((at) => Number.parseInt(hex.slice(at, at + 2), 16) / 255)
    .map((part) => (part <= 0.04045 ? part / 12.92 : ((part + 0.055) / 1.055) ** 2.4))
  return 0.2126 * red + 0.7152 * green + 0.0722 * blue
}

test('texts have enough contrast', () => {
  const [light = '', dark = ''] = STYLE.split('@media (prefers-color-scheme: dark)')
  for (const [scheme, style] of Object.entries({
    light,
    dark: dark.slice(0, dark.indexOf('\n}\n'))
  })) {
    const colours = new Map(
      [...style.matchAll(/--([\w-]+): (#\w{6});/g)].map(([, name, hex]) => [name, hex])
    )
    for (const [text, behind] of PAIRS) {
      const [a, b] = [text, behind].map((name) => luminance(colours.get(name as string) ?? '')) as [
        number,
        number
      ]
      const contrast = (Math.max(a, b) + 0.05) / (Math.min(a, b) + 0.05)
      assert.ok(contrast >= 4.5, `${scheme}: ${text} on ${behind} has ${contrast.toFixed(2)}`)
    }
  }
})
