// Network coordinates (Dabek, Cox, Kaashoek and Morris, "Vivaldi: A Decentralized Network
// Coordinate System", SIGCOMM 2004). They are points in a space in which the distance between two
// nodes is the estimated round trip time between them.
//
// A coordinate has two parts. The vector models the path through the core of the network. The
// height models the node's access link, which is part of every path to this node.
import { COORDINATE_DIMENSIONS, COORDINATE_MS } from '../settings/limits.ts'

export interface Coordinate {
  /** COORDINATE_DIMENSIONS numbers, in milliseconds. */
  readonly vector: readonly number[]
  /** In milliseconds, not negative. */
  readonly height: number
  /** The typical relative error of this node's estimates: 0 to 1. */
  readonly error: number
}

/** The estimated round trip time between two different nodes, in milliseconds. */
export function distance(a: Coordinate, b: Coordinate): number {
  let sum = 0
  for (let at = 0; at < COORDINATE_DIMENSIONS; at++) {
    const difference = (a.vector[at] as number) - (b.vector[at] as number)
    sum += difference * difference
  }
  return Math.sqrt(sum) + a.height + b.height
}

/**
 * The coordinate as it is sent to other nodes: within its bounds, and rounded to 1/64 ms, the error
 * to 1/1024. Finer steps would not mean anything, and these numbers fit into four bytes each.
 */
export function roundCoordinate({ vector, height, error }: Coordinate): Coordinate {
  return {
    vector: vector.map((number) => rounded(number, -COORDINATE_MS, COORDINATE_MS, 64)),
    height: rounded(height, 0, COORDINATE_MS, 64),
    error: rounded(error, 0, 1, 1_024)
  }
}

function rounded(number: number, min: number, max: number, steps: number): number {
  // Adding 0 turns -0 into 0.
  return Math.round(Math.min(Math.max(number, min), max) * steps) / steps + 0
}
