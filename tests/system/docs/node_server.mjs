// Cases for the Node.js example. node_server.py runs them beside a copy of it, and restarts the proxy on request.
import assert from 'node:assert/strict'
import { Socket } from 'node:net'
import { mock } from 'node:test'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { PermanentError, Postponed, put, work } from './jobs.mjs'

const range = length => Array.from({ length }, (_, i) => i)

// Returns the bodies of the next `count` runs.
async function take(tube, count, handler = () => {}, concurrency = 1) {
    const stop = new AbortController(), bodies = []
    await work(tube, job => {
        if (bodies.push(job.body) === count) stop.abort()
        return handler(job, bodies.length)
    }, { signal: stop.signal, concurrency })
    return bodies
}

async function concurrentPutsKeepTheirTubes() {
    const tubes = ['mail', 'hooks']
    await Promise.all(range(50).flatMap(i => tubes.map(tube => put(tube, `${tube} ${i}`))))
    for (const tube of tubes) {
        assert.deepEqual(await take(tube, 50), range(50).map(i => `${tube} ${i}`))
    }
}

async function manyPutsShareOneWrite() {
    await put('bulk', 'opens the connection')
    const writes = [mock.method(Socket.prototype, '_write'), mock.method(Socket.prototype, '_writev')]
    const began = performance.now()
    const ids = await Promise.all(range(1000).map(i => put('bulk', `${i}`)))
    const time = performance.now() - began
    assert.equal(writes[0].mock.callCount() + writes[1].mock.callCount(), 1)
    mock.restoreAll()
    assert.equal(new Set(ids).size, 1000)
    console.log(`1,000 puts took ${time.toFixed()} ms`)
}

async function badPutsAffectNoOther() {
    const bodies = ['', 'é\r\nDELETED\r\n', '€'.repeat(21_845)]
    await Promise.all([
        assert.rejects(put('bodies', 'x'.repeat(70_000)), /JOB_TOO_BIG/),
        assert.rejects(put('bodies', 'quit', { delay: 1.5 }), RangeError),
        assert.rejects(put('bodies', { not: 'a string' }), TypeError),
        assert.rejects(put('two words', 'x'), RangeError),
        ...bodies.map(body => put('bodies', body)),
    ])
    assert.deepEqual(await take('bodies', bodies.length), bodies)
}

async function aLongErrorTextKeepsTheWorker() {
    await put('failing', 'job')
    const errors = mock.method(console, 'error', () => {})
    await take('failing', 2, (_, run) => assert.equal(run, 2, 'x'.repeat(100_000)))
    assert.equal(errors.mock.callCount(), 1)
    mock.restoreAll()
}

async function aHandlerPostponesOrGivesUp() {
    await put('choices', 'later')
    await put('choices', 'hopeless')
    const errors = mock.method(console, 'error', () => {})
    const began = performance.now()
    const runs = await take('choices', 3, (job, run) => {
        if (job.body === 'hopeless') throw new PermanentError('no such customer')
        if (run === 1) throw new Postponed(1)
    })
    assert.deepEqual(runs, ['later', 'hopeless', 'later'])
    assert.ok(performance.now() - began >= 1000)
    assert.equal(errors.mock.callCount(), 1)
    mock.restoreAll()
}

async function touchReportsAnExpiredTtr() {
    await put('slow', 'job', { ttr: 1 })
    const first = Promise.withResolvers(), second = Promise.withResolvers()
    await take('slow', 2, async (job, run) => {
        if (run === 2) {
            second.resolve()
            return first.promise
        }
        await second.promise
        first.resolve(assert.rejects(job.touch(), /NOT_FOUND/))
        await first.promise
    }, 2)
    await first.promise
}

async function bothSidesSurviveAProxyCrash() {
    const proxy = Number(process.env.PROXY_PID)
    await put('crash', 'interrupted')
    const running = Promise.withResolvers(), crashed = Promise.withResolvers()
    const runs = take('crash', 3, () => (running.resolve(), crashed.promise))
    await running.promise

    process.kill(proxy, 'SIGSTOP')
    const inFlight = assert.rejects(put('crash', 'in flight'), /has failed/)
    await nextTurn()
    process.kill(proxy, 'SIGKILL')
    await inFlight
    crashed.resolve()
    await assert.rejects(put('crash', 'without a proxy'), /has failed/)

    console.log('start the proxy')
    while (!await put('crash', 'afterwards').catch(() => null)) await sleep(50)
    assert.deepEqual((await runs).sort(), ['afterwards', 'interrupted', 'interrupted'])
}

await concurrentPutsKeepTheirTubes()
await manyPutsShareOneWrite()
await badPutsAffectNoOther()
await aLongErrorTextKeepsTheWorker()
await aHandlerPostponesOrGivesUp()
await touchReportsAnExpiredTtr()
await bothSidesSurviveAProxyCrash()
