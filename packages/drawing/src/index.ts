// @halley/drawing: draws the key space as SVG, for the console and the lab's reports.
export { drawKeySpace, type KeySpace, type Place, pointAt } from './key-space.ts'
export { type Drawn, element, escaped, svgText } from './svg.ts'
