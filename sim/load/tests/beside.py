"""The simulation beside a measurement, and its calibration."""

import tomllib

from harness import INCONCLUSIVE, MET, SECOND, USAGE, Bench


def figures(result):
    [beside] = result.bench["beside"]
    assert beside["not_simulated"] is None, beside
    return {figure["name"]: figure for figure in beside["figures"]}


class Beside(Bench):
    def test_a_crash_is_simulated_with_the_session_timeout_of_the_cluster(self):
        fault = '[fault.dies]\nat = "2s"\naction = "crash"\ntarget = "leader(orders/0)"\nfor = "10s"\n'
        hooks = self.hooks("crash", self.cluster.command("kill", "{broker}"), self.cluster.command("start", "{broker}"))
        both = figures(self.measured(self.start(self.scenario(fault, duration="15s"), *hooks, simulates=True)))
        # It is 4 s here, and 9 s by default.
        self.assertTrue(3 * SECOND < both["outage of dies"]["simulated"]["middle"] < 7 * SECOND, both)
        self.assertEqual(both["throughput"]["simulated"]["seeds"], 5)
        self.assertEqual([both["lost records"][side]["most"] for side in ["measured", "simulated"]], [0, 0])

    def test_a_profile_is_written_included_and_used(self):
        self.ends(self.start("--calibrate", "mine.toml", simulates=True), MET, seconds=900)
        text = (self.folder / "mine.toml").read_text()
        self.assertIn("probe=full-load: throughput: measured", text)
        self.assertTrue(tomllib.loads(text)["cluster"]["cpu"]["shared"])
        self.assertEqual(self.own(self.cluster.names()), set())
        scenario = self.write("own.toml", 'include = ["mine.toml"]\n' + (self.folder / self.scenario(duration="3s")).read_text())
        for arguments in [[scenario], ["--profile", "mine.toml", "--duration", "3s"]]:
            self.ends(self.start(*arguments, simulates=True), MET, INCONCLUSIVE)
            self.assertTrue(self.result().bench["beside"][0]["has_own_hardware"])

    def test_a_scenario_is_not_overwritten_with_a_profile(self):
        scenario = self.scenario()
        before = (self.folder / scenario).read_text()
        self.ends(self.start("--calibrate", scenario, simulates=True), USAGE)
        self.assertEqual((self.folder / scenario).read_text(), before)
