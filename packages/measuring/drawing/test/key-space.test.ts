// Tests the SVG drawing of the key space (../src/key-space.ts).

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { drawKeySpace, svgText } from '@halley/drawing'

const NODES = [
  { id: 'a', name: 'one', position: 0, isUp: true },
  { id: 'b', name: 'two', position: 0.25, isUp: true },
  { id: 'c', name: 'three', position: 0.26, isUp: false }
]

test('a drawing shows each node at its position, and the copies of the key', () => {
  const key = { name: 'cart', position: 0.5, holders: ['a', 'b', 'unknown'] }
  const text = svgText(drawKeySpace({ nodes: NODES, key }))
  assert.match(text, /^<svg xmlns="http:\/\/www.w3.org\/2000\/svg" viewBox="0 0 500 330"/)
  assert.match(text, /3 nodes in the key space, 1 of them down. Copies of cart are at one, two</)
  // At the top, and at the right.
  assert.match(text, /<circle cx="250" cy="40" r="8"/)
  assert.match(text, /<circle cx="375" cy="165" r="8"/)
  assert.equal(text.match(/<line /g)?.length, 2)
})

test('names of neighbours keep apart', () => {
  const text = svgText(drawKeySpace({ nodes: NODES }))
  const [two = 0, three = 0] = ['two', 'three'].map((name) =>
    Number(new RegExp(`<text x="[\\d.]+" y="([\\d.]+)"[^>]*>${name}`).exec(text)?.[1])
  )
  assert.ok(three - two > 12, `${two} and ${three}`)
})

test('what is written into a drawing stays text', () => {
  const name = '"><script>alert(1)</script>&'
  const key = { name, position: 0.1, holders: ['a'] }
  const text = svgText(drawKeySpace({ nodes: [{ id: name, name, position: 0, isUp: true }], key }))
  assert.ok(!text.includes('<script'))
  assert.match(text, /&#34;&#62;&#60;script&#62;/)
})

test('thousands of nodes have no names, but for those with a copy', () => {
  const nodes = Array.from({ length: 2_000 }, (_, at) => ({
    id: `${at}`,
    name: `n${at}`,
    position: at / 2_000,
    isUp: true
  }))
  const text = svgText(drawKeySpace({ nodes, key: { name: 'k', holders: ['7', '8'] } }))
  assert.equal(text.match(/<text/g)?.length, 3)
})
