// .ci/lint-scripts copies this next to the packages that it installs.
import js from "@eslint/js";
import globals from "globals";

export default [js.configs.recommended, { languageOptions: { globals: globals.browser } }];
