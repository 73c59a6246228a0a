// Prints what java.util.regex says about some patterns and texts: java Record.java > java.tsv

import java.util.regex.Pattern;
import java.util.regex.PatternSyntaxException;

void main() {
    var texts = List.of("orders", "_schemas", "Orders", "a.b-12", "axb-12", "aa", "jürgen", "٣", "a b", "<a>", "orders.dlq", "-", "m");
    var patterns = List.of(
        "(?!_).*", "^(?!.*\\.dlq$).*", ".*(?<!\\.dlq)", "(?=o)\\w+", "(.)\\1", "(?<x>.)\\k<x>", "(?i)orders", "orders|aa", "order",
        "\\Qa.b\\E-\\d+", "\\Qa.b-12", "[\\Qa-z\\E]", "a\\\\Q.", "\\w+", "\\W", "[\\w.-]+", "[^\\W_]+", "\\d", "\\D", "a\\sb", "\\S+",
        "a\\hb", "\\H+", "\\V+", "\\p{Lower}+", "\\p{Alpha}+", "\\P{Alnum}", "[\\p{Alnum}\\p{Punct}]+", "\\p{L}+", "\\<a\\>",
        "[a-z&&[^o]]+", "a*+a", "(?>a*)", "[a-z]++\\.dlq", ".*[\\-\\.]internal", "a{2}", "a)|(b", "(a", "*", "a\\");
    IO.println("\t" + String.join("\t", texts));
    for (var pattern : patterns) {
        try {
            var compiled = Pattern.compile(pattern);
            IO.println(pattern + "\t" + texts.stream().map(text -> compiled.matcher(text).matches() ? "x" : ".").collect(Collectors.joining()));
        } catch (PatternSyntaxException invalid) {
            IO.println(pattern + "\tinvalid");
        }
    }
}
