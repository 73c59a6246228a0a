// The first screen and the step player. check.mjs calls this with its helpers.
import { join } from "node:path";

const laptop = { viewport: { width: 1366, height: 900 } };

const firstScreen = async (page, check) => {
  const lines = await page.$eval(".answer", (answer) => {
    const range = document.createRange();
    range.selectNodeContents(answer);
    const middles = [...range.getClientRects()].filter((box) => box.height < 30).map((box) => box.top + box.height / 2);
    return middles.sort((a, b) => a - b).filter((middle, index) => index === 0 || middle - middles[index - 1] > 8).length;
  });
  check("the answer has at most three lines", lines >= 1 && lines <= 3, `${lines} lines`);
  for (const part of [".by-fault", "#latency-bars", ".overview svg[data-x0]"]) {
    const box = await (await page.$(part))?.boundingBox();
    check(`${part} is on the first screen`, box && box.y + box.height <= 900, JSON.stringify(box));
  }
  await page.evaluate(() => { for (const details of document.querySelectorAll("details")) details.open = true; });
  const clipped = await page.evaluate(() => {
    const wide = [...document.querySelectorAll(".scroll, .timeline")]
      .filter((box) => box.scrollWidth > box.clientWidth + 1 && !box.querySelector(".source, pre"));
    const outside = [...document.querySelectorAll("svg text")].filter((text) => {
      const [own, all] = [text, text.closest("svg")].map((one) => one.getBoundingClientRect());
      return own.width > 0 && (own.left < all.left - 1 || own.right > all.right + 1);
    });
    return [...wide.map((box) => box.ariaLabel), ...outside.map((text) => `${text.closest("svg").id}: ${text.textContent}`)];
  });
  check("nothing is clipped", clipped.length === 0, clipped.join(" | "));
};

const player = async (page, check, shots, violations) => {
  const now = () => page.$$eval(".pane:not([hidden])", (panes) =>
    panes.map((pane) => [...pane.querySelectorAll("li")].findIndex((step) => getComputedStyle(step).visibility === "visible")));
  const press = (name) => page.getByRole("button", { name }).click({ force: true });
  const [opens, count] = await page.$eval(".pane", (pane) => [Number(pane.dataset.opens), pane.querySelectorAll("li").length]);
  const isAt = async (name, step) => check(name, `${await now()}` === `${step}`, `at ${await now()}, not ${step}`);
  await isAt("the player opens at its step", opens);
  check("it draws the brokers", await page.isVisible(".pane .now .node.leads .log"));
  await page.locator(".player").screenshot({ path: join(shots, "player.png") });
  await press("Next");
  await isAt("Next moves on", opens + 1);
  await page.keyboard.press("ArrowLeft");
  await isAt("the left arrow moves back", opens);
  for (let step = 0; step < count; step += 1) await press("Previous");
  await isAt("Previous stops at the first step", 0);
  const captions = new Set();
  for (let step = 0; step < count; step += 1) {
    captions.add(await page.innerText(".pane .now .caption"));
    await page.keyboard.press("ArrowRight");
  }
  check("the right arrow visits every step", captions.size === count, `${captions.size} of ${count}`);
  await isAt("and stops at the last", count - 1);
  await page.clock.install();
  await press("Play");
  await isAt("at the end, Play begins again", opens);
  await page.clock.runFor(3000);
  await press("Pause");
  await page.clock.runFor(9000);
  await isAt("it advances until Pause", opens + 1);
  if (await page.$("select[data-pane]")) {
    await page.getByLabel("Compare with").selectOption({ index: 2 });
    const boxes = await page.$$eval(".pane:not([hidden])", (panes) => panes.map((pane) => pane.getBoundingClientRect().toJSON()));
    check("two variants are side by side", boxes.length === 2 && boxes[0].top === boxes[1].top && boxes[0].right <= boxes[1].left);
    await press("Play");
    await page.clock.runFor(200_000);
    const lasts = await page.$$eval(".pane:not([hidden])", (panes) => panes.map((pane) => pane.querySelectorAll("li").length - 1));
    await isAt("both play to their ends", lasts);
  }
  const found = await violations(page);
  check("the player has no accessibility violation", found.length === 0, found.join("\n      "));
};

const isList = async (page) =>
  await page.isVisible(".pane li:first-child .caption") && await page.isVisible(".pane li:last-child .caption")
  && !await page.isVisible(".pane .state") && !await page.isVisible(".controls");

export default async ({ open, check, shots, violations }) => {
  await open(laptop, async (page, _requests, messages) => {
    await page.screenshot({ path: join(shots, "first-screen.png") });
    await player(page, check, shots, violations);
    check("it writes nothing to the console", messages.length === 0, messages.join(" | "));
    await page.emulateMedia({ media: "print" });
    check("in print, the steps are a list", await isList(page));
  });
  await open(laptop, (page) => firstScreen(page, check));
  await open({ ...laptop, javaScriptEnabled: false }, async (page) => check("and without JavaScript", await isList(page)));
};
