import assert from 'node:assert/strict'
import { it } from 'node:test'
import { outvotedBy, type QuorumSettings } from '../src/quorum-vote.ts'

const quorumOf = (text: string): QuorumSettings => [Number(text[0]), Number(text[1]), Number(text[2])]

// A vote is the node's id, its N, R and W, and `!` if it is trusted. The first vote is this node's own.
for (const [what, votes, expected] of [
  ['a node on its own has no majority against it', 'a533', undefined],
  ['the majority decides', 'a322 b333 c333', '333'],
  ['a tie goes to the smallest id', 'b322 a222', '222'],
  ['which may be this node', 'a322 b222', undefined],
  ['a quorum that the nodes cannot meet does not count', 'a322 b755 c755', undefined],
  ['nor if it is the own one', 'a755 b322', '322'],
  ['a node that serves alone does not yield to strangers', 'a111 b322 c322 d322', undefined],
  ['but to a majority with a trusted node', 'a111 b322 c322!', '322'],
  ['which a trusted minority is not', 'a111 b322 c322 d222!', undefined]
] as const)
  it(what, () => {
    const [own, ...others] = votes.split(' ').map((vote) => ({
      node: vote.slice(0, 1),
      quorum: quorumOf(vote.slice(1)),
      isTrusted: vote.endsWith('!')
    }))
    assert.equal(outvotedBy(own!, others, others.length + 1)?.join(''), expected)
  })
